# shellcheck shell=sh
# Identifies the cluster's keys in the working directory without revealing them.
keys_digest() { sha256sum authkey route-password cluster.key ca.crt cluster.crt | sha256sum | cut -c1-16; }
