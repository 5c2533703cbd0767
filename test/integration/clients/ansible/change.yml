# Queries, and tasks that are not idempotent.
- hosts: localhost
  gather_facts: false
  module_defaults:
    community.general.proxmox_kvm: &login
      api_host: "{{ api }}"
      api_user: "{{ token.split('!')[0] }}"
      api_token_id: "{{ token.split('!')[1] }}"
      api_token_secret: "{{ secret }}"
      validate_certs: false
    community.general.proxmox_snap: *login
    community.general.proxmox_domain_info: *login
    community.general.proxmox_group_info: *login
    community.general.proxmox_user_info: *login
    community.general.proxmox_storage_info: *login
    community.general.proxmox_tasks_info: *login
  tasks:
    - name: change
      community.general.proxmox_kvm:
        node: "{{ node }}"
        vmid: 202
        name: copy
        cores: 3
        memory: 48
        update: true
    - name: delete an option
      community.general.proxmox_kvm:
        node: "{{ node }}"
        vmid: 200
        delete: description
    - name: state
      community.general.proxmox_kvm:
        vmid: 200
        state: current
    - name: stop
      community.general.proxmox_kvm:
        name: web
        state: stopped
        force: true
    - name: roll back
      community.general.proxmox_snap:
        vmid: 200
        snapname: before
        state: rollback
    - name: realms
      community.general.proxmox_domain_info:
    - name: groups
      community.general.proxmox_group_info:
    - name: users
      community.general.proxmox_user_info:
    - name: storages
      community.general.proxmox_storage_info:
        type: dir
    - name: tasks
      community.general.proxmox_tasks_info:
        node: "{{ node }}"
