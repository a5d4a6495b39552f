# The worker is silent for longer than its grace period, so the node takes its tasks back.
setup: {node: {workers.grace_ms: 5000}}
x-works: &works
  - submit: {task: other, actions: []}
  - expect: {task: other, state: completed}
x-taken-back: &taken_back
  - submit: {actions: [{note: ran}]}
  - expect: {attempt: 1, workers: [lost]}
  - request: [POST, "/tasks/${main}/cancel"]
# The old assignment has reached the worker, but no new request reaches the node.
x-not-started: &not_started
  - allow_ms: 1000
  - check: {notes: []}
  - link: restore
  - *works
  - check: {state: canceled, notes: []}

scenarios:
  - name: a worker that was frozen starts no task until the node answers
    steps: [*works, {worker: SIGSTOP}, {link: {stall: up}}, *taken_back, {worker: SIGCONT}, *not_started]

  - name: a worker whose link stalled starts no task until the node answers
    steps: [*works, {link: {stall: both}}, *taken_back, {link: {stall: up}}, *not_started]

  - name: a task that was taken back is stopped, and a late result does not count
    steps:
      - submit: {actions: [{note: began}, {wait: never}]}
      - submit: {task: late, actions: [{note: began}, {wait: go}, {value: 1}]}
      - expect: {state: running, notes: [began, began]}
      - expect: {task: late, state: running}
      - link: {stall: both}
      - link: cut  # an open claim would count as a heartbeat
      - open: go
      - expect: {workers: [lost]}
      - request: [POST, "/tasks/${main}/cancel"]
      - link: cut
      - link: restore
      - expect: {task: late, state: completed, attempt: 2, result: [1]}
      - expect: {state: canceled, notes: {one_of: [[began, began, stopped, began], [began, began, began, stopped]]}}
