# Removes everything that present.yml created. A second run must report no changes.
- hosts: localhost
  gather_facts: false
  module_defaults:
    community.general.proxmox_kvm: &login
      api_host: "{{ api }}"
      api_user: "{{ user }}"
      api_password: "{{ password }}"
      validate_certs: false
    community.general.proxmox_disk: *login
    community.general.proxmox_nic: *login
    community.general.proxmox_snap: *login
    community.general.proxmox_template: *login
  tasks:
    - name: remove the snapshot
      community.general.proxmox_snap:
        vmid: 200
        snapname: before
        state: absent
      when: not gone
    - name: remove the card
      community.general.proxmox_nic:
        vmid: 200
        interface: net1
        state: absent
      when: not gone
    - name: detach the disk
      community.general.proxmox_disk:
        vmid: 200
        disk: scsi1
        state: detached
      when: not gone
    - name: remove guests
      community.general.proxmox_kvm:
        vmid: "{{ item }}"
        state: absent
        force: true
      loop: [200, 201, 202]
    - name: remove the image
      community.general.proxmox_template:
        node: "{{ node }}"
        template: "{{ image | basename }}"
        content_type: iso
        state: absent
