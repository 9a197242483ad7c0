# Prints the limits of one service from the output of `compose config`, whose other values may be passwords.
# All versions of Compose indent by two spaces. The arguments are the service, and then that command.
service=$1
shift
export COMPOSE_PROFILES='*'
config=$("$@") || exit
printf '%s\n' "$config" | service=$service awk '
  match($0, /^ *[^ :]+:/) {
    name = substr($1, 1, length($1) - 1)
    depth = (RLENGTH - length($1)) / 2
    gsub(/["\047]/, "", name)
    path[depth] = depth ? path[depth - 1] "/" name : name
    own = "services/" ENVIRON["service"]
    if (path[depth] == own) print "service"
    if (path[depth] == own "/" name && name ~ /^(mem_limit|cpus|cpu_quota|cpu_period)$/) print name, $2
    if (path[depth] == own "/deploy/resources/limits/" name) print "limits." name, $2
  }'
