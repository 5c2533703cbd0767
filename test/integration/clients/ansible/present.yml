# A typical playbook that declares the desired state of guests. A second run must report no changes.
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
    - name: upload an image
      community.general.proxmox_template:
        node: "{{ node }}"
        src: "{{ image }}"
        content_type: iso
        storage: local
    - name: create
      community.general.proxmox_kvm:
        node: "{{ node }}"
        vmid: 200
        name: web
        memory: 256
        cores: 2
        sockets: 1
        scsihw: virtio-scsi-pci
        ostype: l26
        onboot: true
        agent: enabled=1
        tags: [blue, green]
        description: made by a playbook
        net:
          net0: virtio,bridge=vmbr0
        scsi:
          scsi0: local:1,format=qcow2
        ide:
          ide2: "local:iso/{{ image | basename }},media=cdrom"
        boot: order=ide2
        serial:
          serial0: socket
        sshkeys: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJx+/nkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl a b@example.org
    - name: create the second
      community.general.proxmox_kvm:
        node: "{{ node }}"
        vmid: 201
        name: base
        memory: 32
        scsi:
          scsi0: local:1
        template: true
    - name: add a disk
      community.general.proxmox_disk:
        vmid: 200
        disk: scsi1
        storage: local
        size: 1
        backup: false
    - name: grow a disk
      community.general.proxmox_disk:
        name: web
        disk: scsi0
        size: 2G
        state: resized
    - name: add a card
      community.general.proxmox_nic:
        name: web
        interface: net1
        model: e1000
        bridge: vmbr0
        firewall: true
        link_down: true
    - name: snapshot
      community.general.proxmox_snap:
        vmid: 200
        snapname: before
        description: as the playbook made it
    - name: start
      community.general.proxmox_kvm:
        vmid: 200
        state: started
    - name: clone
      community.general.proxmox_kvm:
        node: "{{ node }}"
        clone: base
        name: copy
        newid: 202
        full: true
        storage: local
        format: qcow2
