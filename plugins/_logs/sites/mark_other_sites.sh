# Passes on the lines of an access log, and appends a mark to those of other sites. A health check gets none, because
# load balancers often send it without the name of the site.
# Arguments: the mark, the checked path, the part and the word with the name, and then rules, of which the first one that
# matches decides: `+` for the application or `-` for another site, followed by a regular expression.
awk '
BEGIN {
    mark = ARGV[1]; check = ARGV[2]; part = ARGV[3] + 0; word = ARGV[4] + 0
    for (i = 5; i < ARGC; i++) rules[++rule_count] = ARGV[i]
    ARGC = 1
}
function is_other_site(name,    i) {
    for (i = 1; i <= rule_count; i++) if (name ~ ("^" substr(rules[i], 2) "$")) return rules[i] ~ /^-/
}
{
    line = $0
    if (index(line, "\\")) gsub(/\\./, "_", line)
    if (split(line, parts, "\"") < 3 || (split(parts[2], request, /[ ?]/) > 1 && request[2] == check)) { print; next }
    split(parts[part], words, " ")
    text = words[word]
    if (!(text in is_other)) {
        name = tolower(text)
        sub(/^.*[[=\/]/, "", name)
        sub(/[.]?([],:].*)?$/, "", name)
        is_other[text] = is_other_site(name)
    }
    print is_other[text] ? $0 " " mark : $0
}
' "$@"
