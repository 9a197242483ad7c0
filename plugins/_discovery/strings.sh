# Prints the hosts of the connection strings on an application server. Their users and passwords stay on the host.
# Arguments: the filter for sed, then the application's places: a directory, a file, or `unit:NAME`.
# A line `rank` separates the sources, the most reliable first. Each source begins with `source=`.
# shellcheck disable=SC2013 # lists are split into words on purpose
filter=$1
shift

print_file() {
  echo "source=$1"
  sed -nE "$filter" "$1"
  echo # the file may not end with a line break
}

print_environment() {
  grep -qsaE 'mongodb(\+srv)?://' "$1/environ" || return
  echo "source=the environment of $(cat "$1/comm")"
  tr '\0' '\n' <"$1/environ" | sed -nE "$filter"
}

# Reads directories and files from its input. Libraries, examples and tests have connection strings of their own.
search() {
  grep '^/.' | sort -u | tr '\n' '\0' | timeout 5 xargs -0 -r sh -c 'find -H "$@" -maxdepth 4 \
    \( -name vendor -o -name node_modules -o -name .git -o -name cache -o -name "test" -o -name "tests" \
      -o -name site-packages -o -name "*.test.*" -o -name "*.dev*" -o -name "*.example" -o -name "*.sample" \
      -o -name "*.example.*" -o -name "*.dist" -o -name "*.test" -o -name "*.bak" -o -name "*.old" \) -prune -o \
    -type f -size -256k \( -name "*.env" -o -name ".env.*" -o -name "*.ini" -o -name "*.conf" -o -name "*.y*ml" \
      -o -name "*.json" -o -name "*.toml" -o -name "*.properties" -o -path "*config*" -o -path "*settings*" \
      -o -path "/etc/*" \) -exec grep -lsIE "mongodb(\+srv)?://" {} +' sh |
    sort -u | head -n 50 | while read -r file; do print_file "$file"; done
}

list_processes() {
  for place; do
    case $place in unit:*) echo "/proc/$(systemctl show --property=MainPID --value -- "${place#unit:}")" ;; esac
  done
}

# The settings of a web application are beside its public directory.
list_web_roots() {
  grep -RhsE '^\s*(root|DocumentRoot)\s' /etc/nginx /etc/apache2/sites-enabled /etc/httpd/conf /etc/httpd/conf.d |
    sed -E 's/^\s*\S+\s+"?([^";]*).*/\1/; s%/(public|web|html|htdocs)/?$%%'
}

list_own_places() {
  for place; do
    case $place in
    unit:php* | unit:nginx* | unit:apache* | unit:httpd*)
      list_web_roots
      printf '%s\n' /etc/php /etc/php-fpm.d /etc/nginx /etc/apache2 /etc/httpd
      ;;
    unit:*)
      name=${place#unit:}
      printf '%s\n' "/etc/${name%.service}"
      systemctl show --property=WorkingDirectory,EnvironmentFiles --value -- "$name" | cut -d' ' -f1
      ;;
    *) printf '%s\n' "$place" ;;
    esac
  done
}

for process in $(list_processes "$@"); do print_environment "$process"; done
echo rank
for place; do [ ! -f "$place" ] || print_file "$place"; done
echo rank
found=$(list_own_places "$@" | search)
printf '%s\n' "$found"
case $found in *hosts=*) exit ;; esac
echo rank
for file in $(grep -lsaE 'mongodb(\+srv)?://' /proc/[0-9]*/environ); do print_environment "${file%/environ}"; done
printf '%s\n' /var/www /opt /srv | search
echo rank
echo "source=the open connections"
ss -Htn state established 'dport = :27017' | awk '!seen[$4]++ { hosts = hosts $4 "," } END { print "hosts=" hosts }'
