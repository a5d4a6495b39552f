# Signals to the worker's process.
x-busy: &busy
  - submit: {task: short, actions: [{note: began}, {wait: go}]}
  - submit: {actions: [{note: began}, {wait: never}]}
  - expect: {state: running, notes: [began, began]}
x-draining: &draining
  - expect: {workers: [draining]}
  - submit: {task: late, actions: [{note: late}]}
  - open: go
  - expect: {task: short, state: completed, attempt: 1}
  - check: {state: running, attempt: 1, notes: [began, began]}
x-stopped: &stopped
  - expect: {exit_status: 0}
  - check: {state: {one_of: [queued, scheduled]}, failures: 0, notes: [began, began, stopped], workers: []}
  - check: {task: late, attempt: 0}

scenarios:
  - name: SIGTERM drains the worker, and a second one stops it
    needs: [drain]
    steps: [*busy, {worker: SIGTERM}, *draining, {worker: SIGTERM}, *stopped]

  - name: SIGHUP drains the worker, and a second one stops it
    needs: [drain]
    steps: [*busy, {worker: SIGHUP}, *draining, {worker: SIGHUP}, *stopped]

  - name: nohup protects against SIGHUP
    needs: [nohup]
    setup: {under: nohup}
    steps:
      - submit: {actions: [{note: began}, {wait: go}]}
      - expect: {notes: [began]}
      - worker: SIGHUP
      - allow_ms: 300
      - open: go
      - expect: {state: completed, attempt: 1}
      - submit: {task: next, actions: []}
      - expect: {task: next, state: completed, attempt: 1, workers: [active]}
