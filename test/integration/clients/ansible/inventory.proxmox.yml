# Lists guests as hosts, with their settings as facts. The URL and token come from the environment: PROXMOX_URL, PROXMOX_USER,
# PROXMOX_TOKEN_ID, PROXMOX_TOKEN_SECRET.
plugin: community.general.proxmox
validate_certs: false
want_facts: true
qemu_extended_statuses: true
keyed_groups:
  - key: proxmox_tags_parsed
    prefix: tag
compose:
  cores_of_guest: proxmox_cores | int
