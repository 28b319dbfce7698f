_ringlog() {
    local names expl
    if names=$(${(Q)~words[1]} suggest-topics -- "${(j: :)words[1,CURRENT-1]} $PREFIX" "${(j: :)words}" 2>/dev/null </dev/null); then
        compset -P '--*='
        _wanted topics expl topic compadd -- ${(f)names}
        return
    fi
    _ringlog_without_topics "$@"
}
