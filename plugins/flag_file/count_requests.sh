# Counts the lines of the access log on standard input; none of them leaves the host, because they may have secrets.
# The console writes numbered marks into the log, so no time has to be parsed. Lines before the first mark do not count.
# Arguments: the beginning of a mark, the checked path, the user agents of a probe and of a series, the mark of a line
# whose site is unknown, and the texts to ignore.
# Prints: the first mark after the last request, the last mark, requests, failed checks, passed checks, earlier checks,
# requests of a series, whether any line has HTTP/2, and the requests whose site is unknown.
awk '
BEGIN {
    mark = ARGV[1]; path = ARGV[2]; probe = "\"" ARGV[3] "\""; series = "\"" ARGV[4] "\""
    unknown_site = ARGV[5]
    for (i = 6; i < ARGC; i++) ignored[i] = ARGV[i]
    ARGC = 1
}
function is_ignored(    i) {
    for (i in ignored) if (index($0, ignored[i])) return 1
    return index($0, "(internal dummy connection)") || $0 ~ /"watchkeeper(-check|-test[^"]*)?"/
}
function is_check() {
    if (index($0, " " path " ") || index($0, " " path "?") || index($0, " " path "\"")) return 1
    return index($0, "\"" path "\"") || index($0, "\"" path "?")
}
index($0, "HTTP/2") { has_http2 = 1 }
(at = index($0, mark)) {
    last = substr($0, at + length(mark)) + 0
    if (!quiet) quiet = last
    next
}
is_ignored() { next }
last && index($0, series) { in_series++; quiet = 0; next }
is_check() && !index($0, probe) {
    if (!last) earlier++; else if ($0 ~ /[ ":]503[ ",}]/) failed++; else passed++
    next
}
last { requests++; quiet = 0; if (index($0, unknown_site)) doubtful++ }
END {
    printf "%d %d %d %d %d %d %d %d %d\n", quiet, last, requests, failed, passed, earlier, in_series, has_http2, doubtful
}
' "$@"
