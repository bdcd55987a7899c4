# Transactions from standard input: every comparison, every operation and both branches.

printf 'value("a") = "1"\n\nput a 1\n\nput a 0\n\n' | etcdctl txn
printf 'value("a") = "0"\n\nput a 1\n\nput a 2\n\n' | etcdctl txn

for w in json fields table; do printf 'value("a") = "1"\n\nget a\nput a 1\ndel nothing\n\nput a 2\n\n' | etcdctl txn -w $w; done

printf 'value("a") = "1"\n\nget a\nput b 1 --prev-kv\nput b2 1\ndel a --prev-kv\n\n\n\n' | etcdctl txn -w protobuf | hex

etcdctl put a 5; etcdctl put a 6

for c in 'value("a") = "6"' 'value("a") > "5"' 'value("a") < "5"' 'value("a") != "5"' 'version("a") = "2"' 'version("a") > "1"' 'version("z") = "0"' 'create("a") > "1"' 'mod("a") < "3"' 'c("a") = "1"' 'm("a") = "1"' 'ver("a") = "2"' 'val("a") = "6"' 'lease("a") = "0"' 'value("z") = ""' 'value("z") != "x"'; do echo "$c"; printf '%s\n\nget a\n\nget z\n\n' "$c" | etcdctl txn; done

printf 'value("a") = "6"\nversion("a") = "2"\ncreate("a") != "0"\n\nput a 7\nget a\nput c 1\nget a\n\nput never 1\n\n' | etcdctl txn -w json

printf '\nput x 1\nput y 2\n\n\n' | etcdctl txn; etcdctl get x; etcdctl get y

printf '\n\n\n' | etcdctl txn -w json

printf '\nput dup 1\nput dup 2\n\n\n' | etcdctl txn

printf '\ndel d d2\nput d1 2\n\n\n' | etcdctl txn

printf '\ndel x\ndel x\n\n\n' | etcdctl txn

printf '\nget a --rev 100000\n\n\n' | etcdctl txn

printf '\nput leased 1 --lease=77\n\n\n' | etcdctl txn

printf '\nput absent --ignore-value\n\n\n' | etcdctl txn

printf 'nonsense\n\nput x 1\n\n\n' | etcdctl txn

printf 'value("a") ~ "6"\n\nput x 1\n\n\n' | etcdctl txn

printf '\nfly x\n\n\n' | etcdctl txn

printf '\nput "key with spaces" "a \\"quoted\\" value"\nget "key with spaces"\n\n\n' | etcdctl txn

{ printf '\n'; for i in $(seq 128); do echo put k$i v; done; printf '\n\n'; } | etcdctl txn | sort | uniq -c

{ printf '\n'; for i in $(seq 129); do echo put k$i v; done; printf '\n\n'; } | etcdctl txn | sort | uniq -c

printf '\nget k1 --prefix --limit 2\nget k --prefix --count-only\nget k12 --prefix --keys-only --order DESCEND\n\n\n' | etcdctl txn -w json

printf '\ndel k --prefix\nget k --prefix\nput k0 new\n\n\n' | etcdctl txn; etcdctl get k --prefix -w json

printf 'value("a") = "7"\n\nput i 1\n\nput i 2\n\n' | etcdctl txn -i
