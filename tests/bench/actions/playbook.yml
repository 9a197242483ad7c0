# A rolling restart, as an administrator would write it. The tags select the other jobs.

- name: Restart the application servers
  hosts: servers
  serial: 1
  tasks:
    - name: Drain the server on each load balancer
      tags: out
      community.general.haproxy:
        socket: "{{ hostvars[item].socket }}"
        host: "{{ inventory_hostname }}"
        state: disabled
        drain: true
        wait: true
        wait_interval: 1
        wait_retries: 60
      delegate_to: "{{ item }}"
      loop: "{{ groups.balancers }}"

    # Like the console, the playbook edits the configuration only for a change that must outlast a reload.
    - name: Disable the server in the configuration of each load balancer
      tags: [never, out]
      ansible.builtin.replace: &edit
        path: "{{ hostvars[item].config }}"
        regexp: '^(\s*server {{ inventory_hostname }} .*?)( disabled)?$'
        replace: '\1 disabled'
        validate: "{{ hostvars[item].haproxy }} -c -f %s"
      delegate_to: "{{ item }}"
      loop: "{{ groups.balancers }}"

    - &patch
      name: Install the updates
      tags: [never, patch]
      ansible.builtin.shell: "{{ update_command }}"

    - &restart
      name: Restart the service
      ansible.builtin.command:
        argv: "{{ item }}"
      loop: "{{ restart_commands }}"

    - &wait_for_port
      name: Wait for its port
      ansible.builtin.wait_for:
        host: "{{ address }}"
        port: "{{ service_port }}"
      become: false

    - name: Return the server on each load balancer
      tags: back
      community.general.haproxy:
        socket: "{{ hostvars[item].socket }}"
        host: "{{ inventory_hostname }}"
        state: enabled
        wait: true
        wait_interval: 1
        wait_retries: 60
      delegate_to: "{{ item }}"
      loop: "{{ groups.balancers }}"

    - name: Enable the server in the configuration of each load balancer
      tags: [never, back]
      ansible.builtin.replace:
        <<: *edit
        replace: '\1'
      delegate_to: "{{ item }}"
      loop: "{{ groups.balancers }}"

- name: Restart the secondaries
  hosts: secondaries
  serial: 1
  module_defaults: &logins
    community.mongodb.mongodb_status: "{{ login }}"
    community.mongodb.mongodb_stepdown: "{{ login }}"
  tasks:
    - *patch
    - *restart
    - *wait_for_port

    - &wait_for_set
      name: Wait for one Primary and two secondaries
      community.mongodb.mongodb_status:
        replica_set: rs0
        poll: 60
        interval: 1
      retries: 3 # the module does not repeat its login
      delay: 1
      delegate_to: localhost # the members have no pymongo
      become: false

- name: Restart the Primary
  hosts: primary
  module_defaults: *logins
  tasks:
    - name: Hand over to a secondary
      tags: step-down
      block:
        - name: Step down
          community.mongodb.mongodb_stepdown:
            stepdown_seconds: 30
          delegate_to: localhost
          become: false
        - *wait_for_set

    - *patch
    - *restart
    - *wait_for_port
    - *wait_for_set
