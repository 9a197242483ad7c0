# Counts the answers in an access log in the combined format, after a first line that it passes on. Only numbers leave.
# Arguments: the user agent or referrer of a probe, the path of the health check, the mark of a line whose site is
# unknown, then the texts to ignore.
# Then prints the fields of `NewLines`, and on a third line the seconds in which clients were answered.
awk '
BEGIN {
    now = ARGV[1]; probe = "\"" ARGV[2]; check = ARGV[3]; unknown_site = ARGV[4]
    for (i = 5; i < ARGC; i++) ignored[i] = ARGV[i]
    ignored[0] = "(internal dummy connection)"
    ARGC = 1; FS = "\""
}
function parse_time(text,    month, year, days, zone) {
    month = (index("JanFebMarAprMayJunJulAugSepOctNovDec", substr(text, 4, 3)) + 2) / 3
    year = substr(text, 8, 4) + 0
    if (month < 3) { year--; month += 12 }
    days = 365 * year + int(year / 4) - int(year / 100) + int(year / 400) + int((153 * month - 457) / 5)
    days += substr(text, 1, 2) - 719469
    zone = (substr(text, 23, 2) * 60 + substr(text, 25, 2)) * (substr(text, 22, 1) == "-" ? -60 : 60)
    return days * 86400 + substr(text, 13, 2) * 3600 + substr(text, 16, 2) * 60 + substr(text, 19, 2) - zone
}
function is_client(    i, request) {
    for (i in ignored) if (index($0, ignored[i])) return 0
    if (split($2, request, /[ ?]/) < 2) return 0 # a connection without a request
    sub(/^([a-z]+:\/\/)?[^\/]*/, "", request[2]) # a format may have the whole URL
    return (check == "" || request[2] != check) && $0 !~ /"watchkeeper(-[-a-z0-9]*)?"/
}
NR == 1 { print; next }
index($0, "\\") { gsub(/\\./, "_") }
# Only a refused connection has no request.
$2 !~ / / && $3 !~ /^ 4(00|08|14|99)/ { unknown++; next }
NF < 7 || $3 !~ /^ [1-5][0-9][0-9] / || !match($1, /\[[0-3][0-9]\/...\/[0-9:]+ [-+][0-9][0-9][0-9][0-9]\]/) {
    unknown++
    next
}
{
    text = substr($1, RSTART + 1, 26)
    if (text != last_text) { last_text = text; time = parse_time(text) }
    if (!known++) first = time
    if (time > newest) newest = time
    is_counted = is_client()
    if (!is_counted && $3 ~ /^ 5/ && check != "" && index($2, " " check) && $0 !~ /"watchkeeper/) failed_check = time
    if (time > reached && (is_counted || index($0, probe))) reached = time
}
is_counted && index($0, unknown_site) { if (time > doubtful) doubtful = time; next }
is_counted {
    client_times[sprintf("%.0f", time)] = 1
    if ($3 ~ /^ 499/) abandoned++; else classes[substr($3, 2, 1)]++
}
END {
    printf "%.0f %d %d %.0f %.0f %.0f %.0f %.0f ", now, known, unknown, first, newest, reached, failed_check, doubtful
    print classes[1] + classes[2], classes[3] + 0, classes[4] + 0, classes[5] + 0, abandoned + 0
    for (each in client_times) if (now - each < 120) printf "%s ", each
    print ""
}
' "$(date +%s)" "$@"
