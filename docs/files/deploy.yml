- hosts: raftkv
  become: true
  any_errors_fatal: true
  vars:
    binary: "{{ root | default('') }}/usr/bin/raftkv"
    needrestart: "{{ root | default('') }}/etc/needrestart/conf.d"
  tasks:
    - name: Create the directory for needrestart's settings
      ansible.builtin.file: { path: "{{ needrestart }}", state: directory, mode: "0755" }

    - name: Keep needrestart from restarting the server
      ansible.builtin.copy:
        content: |
          $nrconf{override_rc}{qr(^raftkv\.service$)} = 0;
        dest: "{{ needrestart }}/raftkv.conf"
        mode: "0644"

    - name: Install everywhere
      ansible.builtin.copy: { src: raftkv, dest: "{{ binary }}", mode: "0755" }

    - name: Restart once
      run_once: true
      ansible.builtin.command: "{{ binary }} upgrade restart --installed --yes --timeout 30m -o json"
      environment:
        RAFTKV_DIR: "{{ root | default('') }}/var/lib/raftkv/raftkv-upgrades"
      register: result
      vars:
        restart: "{{ (result.stdout_lines[-1] | from_json).status.rolling_restart }}"
      changed_when: result.rc != 0 or restart.done > restart.skipped | default(0)
