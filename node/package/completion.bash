# Completion for bash. It asks --help for commands and options, so it fits whatever is installed.
# completion.zsh does the same.
_millrace() {
    local program=${COMP_WORDS[0]} word=${COMP_WORDS[COMP_CWORD]} command="" help words=""
    [[ $COMP_CWORD == 1 || ${COMP_WORDS[1]} == -* ]] || command=${COMP_WORDS[1]}
    help=$("$program" ${command:+"$command"} --help 2>/dev/null | sed '/^Examples/,$d')
    if [[ $word == -* ]]; then
        words=$(grep -oE -- '--[a-z][a-z-]*' <<<"$help" | sort -u)
    elif ((COMP_CWORD == 1)); then
        words=$(sed -nE 's/^  millrace ([a-z]+) .*/\1/p' <<<"$help")
    elif ((COMP_CWORD == 2)); then
        words=$(sed -nE "s/^(millrace $command| ) ([a-z][a-z-]*) .*/\\2/p" <<<"$help")
    fi
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
}
complete -o default -F _millrace millrace millraced millrace-loadgen
