_ringlog() {
    local names
    if names=$("${1/#\~/$HOME}" suggest-topics -- "${COMP_LINE:0:COMP_POINT}" "$COMP_LINE" 2>/dev/null </dev/null); then
        compopt +o default +o bashdefault 2>/dev/null
        IFS=$'\n' read -r -d '' -a COMPREPLY <<<"$names"
        return 0
    fi
    _ringlog_without_topics "$@"
}
