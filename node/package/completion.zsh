#compdef millrace millraced millrace-loadgen
# Completion for zsh. It asks --help for commands and options, so it fits whatever is installed.
# completion.bash does the same.
local command="" help
local -a found
[[ $CURRENT == 2 || $words[2] == -* ]] || command=$words[2]
help=$($words[1] $command --help 2>/dev/null | sed '/^Examples/,$d')
if [[ $words[CURRENT] == -* ]]; then
    found=($(grep -oE -- '--[a-z][a-z-]*' <<<$help))
elif ((CURRENT == 2)); then
    found=($(sed -nE 's/^  millrace ([a-z]+) .*/\1/p' <<<$help))
elif ((CURRENT == 3)); then
    found=($(sed -nE "s/^(millrace $command| ) ([a-z][a-z-]*) .*/\\2/p" <<<$help))
fi
if (($#found)); then compadd -- $found; else _files; fi
