# Reads the names to resolve from its input. Each line of its output has a label.
# The machine ID is not used: clones share it. Containers share the boot ID, but each has its own network namespace.
print_addresses() {
  label=$1; shift
  for folder; do echo "$folder/fib_trie" "$folder/if_inet6"; done | xargs -r cat 2>/dev/null | awk -v label="$label" '
    $1 == "|--" { last = $2 }
    $1 == "/32" && $3 == "LOCAL" && !seen[last]++ { print label, last }
    length($1) == 32 && !seen[$1]++ { print label, $1 }'
}
echo "hostname $(uname -n)"
echo "instance $(cat /proc/sys/kernel/random/boot_id) $(readlink /proc/self/ns/net)"
echo "connection $SSH_CONNECTION"
print_addresses address /proc/net
[ "$1" = no ] || print_addresses container /proc/[0-9]*/net
timeout 1 xargs -0 -r -n 1 -P 16 sh -c 'echo "name:$0" $(getent ahosts -- "$0" | cut -d" " -f1)'
