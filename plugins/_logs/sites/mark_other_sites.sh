# Passes on the lines of an access log, and appends a mark to those of other sites, and another to those whose site is
# unknown. A health check gets none, because load balancers often send it without the name of the site.
# Arguments: both marks, the checked path, the number of lines before the log, the fields of `NamePosition`, the sign
# for unlisted names, and then rules, of which the first one that matches decides. A rule is a sign and a regular
# expression: `+` for the application, `-` for another site, and `?` if it may be either. The first two have the exact
# names, so a line that fits both has an unknown site.
awk '
BEGIN {
    marks["-"] = " " ARGV[1]; marks["?"] = " " ARGV[2]; check = ARGV[3]; header_count = ARGV[4] + 0
    part = ARGV[5] + 0; part_count = ARGV[6] + 0; before = "^" ARGV[7] "("; after = ")[.]?(:[0-9]+)?" ARGV[8] "$"
    unlisted = ARGV[9]; any_name = before "[^ /]*" after
    for (i = 10; i < ARGC; i++) {
        signs[++rule_count] = substr(ARGV[i], 1, 1)
        if (length(ARGV[i]) > 1) patterns[rule_count] = before substr(ARGV[i], 2) after
    }
    ARGC = 1
}
function fits(text, rule) { return (rule in patterns) && text ~ patterns[rule] }
function find_sign(text,    i) {
    if (fits(text, 1)) return fits(text, 2) ? "?" : signs[1]
    for (i = 2; i <= rule_count; i++) if (fits(text, i)) return signs[i]
    return text ~ any_name ? unlisted : "?"
}
function is_check() {
    if (check == "") return 0
    if (index($0, " " check " ") || index($0, " " check "?") || index($0, " " check "\"")) return 1
    return index($0, "\"" check "\"") || index($0, "\"" check "?")
}
NR <= header_count || is_check() { print; next }
{
    line = $0
    if (index(line, "\\")) gsub(/\\./, "_", line)
    print $0 marks[split(line, parts, "\"") == part_count ? find_sign(tolower(parts[part])) : "?"]
}
' "$@"
