# Removes everything that containers-present.yml created. A second run must report no changes.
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
    - name: restart
      community.general.proxmox:
        vmid: 300
        state: restarted
      when: not gone
    - name: stop
      community.general.proxmox:
        vmid: 300
        state: stopped
        force: true
      when: not gone
    - name: remove
      community.general.proxmox:
        vmid: 300
        state: absent
        purge: true
    - name: remove the template
      community.general.proxmox_template:
        node: "{{ node }}"
        template: "{{ template | basename }}"
        content_type: vztmpl
        state: absent
