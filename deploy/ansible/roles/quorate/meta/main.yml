galaxy_info:
  description: Installs a Quorate cluster and declares its VMs
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [bookworm, trixie]
dependencies: []
