# Prints the configuration of each web server that runs, or the usual ones if this user sees no such process.
# Arguments: the patterns for the lines of nginx and of Apache, then the usual files, each as `PROGRAM FILE`.
# Prints `main PROGRAM ROOT FILE`, and for each depth of included files `depth` and lines of the form `line FILE:TEXT`.
# shellcheck disable=SC2086 # lists are split into words on purpose
nginx_pattern=$1 apache_pattern=$2
shift 2
processes=$(grep -lsxE 'nginx|openresty|apache2|httpd' /proc/[0-9]*/comm | sed 's/comm$/cmdline/')
mains=$(grep -ahs '' /dev/null $processes | tr '\0' ' ' | sed -nE '
  s|^nginx: master .* -c *(/[^ ]+).*|nginx \1|p; t
  s|^nginx: master .*|nginx|p; t
  s,^[^ ]*(apache2|httpd) (.* )?-f *(/[^ ]+).*,apache \3,p; t
  s,^[^ ]*(apache2|httpd) .*,apache,p' | sort -u)
for usual; do
  if [ -z "$processes" ] || printf '%s\n' "$mains" | grep -qx "${usual% *}"; then
    mains=$(printf '%s\n%s' "$mains" "$usual")
  fi
done
printf '%s\n' "$mains" | sort -u | while read -r program main; do
  [ -f "$main" ] || continue
  case $main in */conf/httpd.conf) root=${main%/conf/*} ;; *) root=${main%/*} ;; esac
  cd "$root/" || continue
  if [ "$program" = nginx ]; then pattern=$nginx_pattern; else pattern=$apache_pattern; fi
  echo "main $program $root/ $main"
  files=$main
  for _ in 1 2 3 4 5; do
    echo depth
    grep -RIHsiE -D skip -e "$pattern" -- $files | sed 's/^/line /'
    files=$(grep -RIhsiE -D skip -e '^[^#]*include' -- $files | tr -d "\"'" |
      grep -aoiE '(^|[;{}])\s*include(optional)?\s+[^;[:space:]]+' | sed 's/.*[[:space:]]//' | sort -u)
    [ -n "$files" ] || break
  done
done
