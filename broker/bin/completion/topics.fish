function __fish_ringlog_finds_topics
    set -l before (commandline -pc | string collect)
    set -l whole (commandline -p | string collect)
    set -g __fish_ringlog_topics (ringlog suggest-topics -- "$before" "$whole" 2>/dev/null </dev/null)
end

complete -c ringlog -n __fish_ringlog_finds_topics -f -a '$__fish_ringlog_topics'
complete -c ringlog -n __fish_ringlog_finds_topics -l topic -x -a '$__fish_ringlog_topics'
