# shellcheck shell=sh
# Ends when the server has answered requests like a guest's for each of these images. It changes none of them. An error is an
# answer too.
# Usage: serves USER FILE...
user=$1
shift
# Ubuntu's dd, from uutils, fails a direct read without asking the server. Ubuntu installs GNU's under this name.
dd=$(command -v gnudd || echo dd)

for file; do
  # O_DIRECT keeps the client from answering out of its cache. A delegation of another client holds up only a writer.
  setpriv --reuid="$user" --regid="$user" --clear-groups "$dd" if="$file" of=/dev/null iflag=direct bs=4096 count=1 || true
  setpriv --reuid="$user" --regid="$user" --clear-groups "$dd" if=/dev/null of="$file" conv=nocreat,notrunc || true
done 2>/dev/null
