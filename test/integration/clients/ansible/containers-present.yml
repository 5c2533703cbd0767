# Declares the desired state of the containers. A second run must report no changes.
- hosts: localhost
  gather_facts: false
  module_defaults:
    community.general.proxmox: &login
      api_host: "{{ api }}"
      api_user: "{{ user }}"
      api_password: "{{ password }}"
      validate_certs: false
    community.general.proxmox_template: *login
  tasks:
    - name: upload a template
      community.general.proxmox_template:
        node: "{{ node }}"
        src: "{{ template }}"
        content_type: vztmpl
        storage: local
    - name: create
      community.general.proxmox:
        node: "{{ node }}"
        vmid: 300
        hostname: box
        ostemplate: "local:vztmpl/{{ template | basename }}"
        disk: local:0.1
        cores: 1
        memory: 64
        swap: 0
        password: a secret
        unprivileged: true
        onboot: true
        features: [nesting=1]
        tags: [blue, green]
        description: made by a playbook
        netif:
          net0: name=eth0,bridge=vmbr0,ip=dhcp
    - name: start
      community.general.proxmox:
        vmid: 300
        state: started
