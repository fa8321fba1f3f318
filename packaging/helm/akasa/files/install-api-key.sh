# Adds the hash of the key in the file $1 to the key file $2, in place of the chart's previous key. Each key is added
# only once per volume, so that a revoked key stays revoked.
set -eu
umask 077
key=$(tr -d '\r\n' <"$1")
if [ "${#key}" -lt 32 ]; then
  echo "the API key in the Secret needs at least 32 characters" >&2
  exit 1
fi
hash=$(printf %s "$key" | sha256sum | cut -c 1-64)
# A cluster remembers revoked keys by name, so each key has its own name.
name=helm-$(printf %.8s "$hash")
folder=$(dirname "$2")
marker=$folder/.helm-api-key
previous=$(cat "$marker" 2>/dev/null || true)
[ "$previous" != "$name" ] || exit 0
mkdir -p "$folder"
touch "$2"
grep -v -e "^$previous:" -e "^$name:" "$2" >"$marker.new" || [ $? -eq 1 ]
echo "$name:admin:$hash" >>"$marker.new"
sync "$marker.new"
mv "$marker.new" "$2"
echo "$name" >"$marker"
sync "$marker" "$folder"
