# Counts the lines of the access log on standard input; none of them leaves the host, because they may have secrets.
# The console writes numbered marks into the log, so no time has to be parsed. Lines before the first mark do not count.
# Arguments: the beginning of a mark, the checked path, the user agent of counted probes, then the texts to ignore.
# Prints: the first mark after the last request, the last mark, requests, failed checks, passed checks, earlier checks.
awk '
BEGIN {
    mark = ARGV[1]; path = ARGV[2]; probe = "\"" ARGV[3] "\""
    for (i = 4; i < ARGC; i++) ignored[i] = ARGV[i]
    ARGC = 1
}
function is_ignored(    i) {
    for (i in ignored) if (index($0, ignored[i])) return 1
    return $0 ~ /"watchkeeper(-check|-test[^"]*)?"/
}
function is_check() {
    return index($0, " " path " ") || index($0, " " path "?") || index($0, "\"" path "\"") || index($0, "\"" path "?")
}
(at = index($0, mark)) {
    last = substr($0, at + length(mark)) + 0
    if (!quiet) quiet = last
    next
}
is_ignored() { next }
is_check() && !index($0, probe) {
    if (!last) earlier++; else if ($0 ~ /[ ":]503[ ",}]/) failed++; else passed++
    next
}
last { requests++; quiet = 0 }
END { print quiet + 0, last + 0, requests + 0, failed + 0, passed + 0, earlier + 0 }
' "$@"
