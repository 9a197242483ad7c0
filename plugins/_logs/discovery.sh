# Prints the lines about logs in each configuration and in the files that it includes.
# shellcheck disable=SC2086 # lists are split into words on purpose
patterns=$1
[ -z "$WATCHKEEPER_LAB_NODE" ] || { printf 'lab\tyes\n'; exit; }
if [ -d /run/systemd/system ]; then
  access=denied; [ -z "$(journalctl --system --quiet --lines=1 2>/dev/null)" ] || access=readable
  printf 'journal\t%s\n' $access
fi
settings='^[^#]*(error_?log|slowlog|include|serverroot|define |export \w*log)|^\['
for main in $(printf '%s\n' $patterns | sort -u); do
  [ -e "$main" ] || continue
  printf 'main\t%s\n' "$main"
  case $main in */conf/httpd.conf) folder=${main%/conf/*} ;; *) folder=${main%/*}/ ;; esac
  cd "$folder" || continue
  files=$main
  for _ in 1 2 3 4 5; do
    lines=$(grep -RIhiE -D skip -e "$settings" -- $files | grep -av '^\s*;' | mask_keys | head -c 100000)
    printf '%s\n' "$lines" | main=$main awk '{ print ENVIRON["main"] "\t" $0 }'
    files=$(printf %s "$lines" | tr -d "\"'" | grep -aoiE '(^|[;{}])\s*include(optional)?[[:space:]=]+[^;[:space:]]+' |
      sed 's/.*[[:space:]=]//' | sort -u)
    [ -n "$files" ] || break
  done
done
