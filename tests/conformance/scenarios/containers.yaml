# The defaults of a worker in a container.
scenarios:
  - name: two workers with the same host name and process id get different names
    needs: [default_name]
    setup: {under: pid_namespace}
    steps:
      - submit: {actions: [{note: began}, {wait: go}]}
      - expect: {state: running, notes: [began]}
      - worker: start
      - expect: {workers: [active, active]}
      - open: go
      - expect: {state: completed, attempt: 1, notes: [began]}

  - name: the default number of slots follows the CPU affinity
    needs: [cpu_slots]
    setup: {under: one_core, worker: {slots: null}}
    steps:
      - check: {slots: [1]}
