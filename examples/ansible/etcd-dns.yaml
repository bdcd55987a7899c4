# Publishes the hosts of the group `etcd` in DNS, and sets `etcd_domain` on them, for --discovery-srv.
# `quorate docs bootstrap/dns-as-code` explains its variables. With --check, it never edits a live token, but it creates a missing one.
# Create a quorate_key for each cluster with `openssl rand -hex 16`. If two clusters share a key, a run for one moves the other's members.
# Never compute it from a name, with hash or to_uuid, because a stranger could guess it and take over the token.
- name: Publish the etcd cluster in DNS
  hosts: etcd
  gather_facts: false
  become: false
  vars:
    service_url: "{{ quorate_service | regex_replace('/$') }}"
    # This is the whole group, even with --limit.
    given_names: "{{ groups.etcd | map('extract', hostvars) | map(attribute='etcd_name', default='') }}"
    host_names: "{{ groups.etcd | map('extract', hostvars, 'inventory_hostname_short') }}"
    names: "{{ given_names | zip(host_names) | map('select') | map('first') }}" # etcd_name, or else the host's name
    peer_urls: "{{ groups.etcd | map('extract', hostvars, 'etcd_peer_url') }}"
    members: "{{ names | zip(peer_urls) | map('join', '=') | list }}"
    # An empty value resets a setting that you have removed from your inventory.
    defaults: { client-scheme: "", client-port: "", client-host: "", srv-name: "", label: "" }
    form: "{{ defaults | combine(quorate_settings | default({}), {'member': members}) }}"
  tasks:
    - run_once: true
      delegate_to: localhost
      module_defaults:
        ansible.builtin.uri: { body_format: form-urlencoded, body: "{{ form }}", return_content: true }
      block:
        - name: Find or create the token
          ansible.builtin.uri:
            url: "{{ service_url }}/new"
            method: POST
            headers:
              Idempotency-Key: "{{ quorate_key }}"
              Authorization: "{{ 'Bearer ' ~ quorate_access_key if quorate_access_key is defined else omit }}"
          register: token
          changed_when: >-
            token.idempotent_replayed | default('') == 'false' or
            ansible_check_mode and 'was not changed' in token.x_quorate_warning | default('')
          check_mode: false
          no_log: true

        # The token ends up in a URL, and the domain in your command lines, where a hostile service could inject a command.
        - name: Check the response
          ansible.builtin.assert:
            that:
              - token.content[-33:] is match('/[0-9a-f]{32}')
              - token.x_quorate_domain | default('') is match('[a-z0-9_][a-z0-9_.-]*$')
            fail_msg: The service did not return a token's URL and a valid domain.
            quiet: true

        - name: Show the service's warnings
          ansible.builtin.debug: { msg: "{{ warning }}" }
          when: warning != ""
          vars: # The next task applies a list that differs, so that warning is only shown with --check.
            all: "{{ token.x_quorate_warning | default('') }}"
            warning: "{{ all if ansible_check_mode else all | regex_replace('^the token has other .*?/members(; )?') }}"

        - name: Set the members
          ansible.builtin.uri:
            url: "{{ service_url }}/{{ token.content[-32:] }}/members"
            method: PUT
            headers:
              Authorization: "{{ 'Bearer ' ~ token.x_quorate_owner_key if token.x_quorate_owner_key is defined else omit }}"
          register: edit
          changed_when: edit.json.changed | default(false)
          no_log: true

        - name: Show what has changed, and the steps that go with it
          ansible.builtin.debug: { var: edit.json }
          when: edit is changed

      # no_log hides the secrets, but also the reason for a failure.
      rescue:
        - name: Show the error
          ansible.builtin.fail:
            msg: "{{ ansible_failed_result.content | default(ansible_failed_result.msg, true) }}"

    - name: Remember the domain
      ansible.builtin.set_fact:
        etcd_domain: "{{ token.x_quorate_domain }}"
