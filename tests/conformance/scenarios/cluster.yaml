# A node of a cluster fails. All workers start at that node, and each gets one task before the fault and one during it.
x-before: &before
  - submit: {actions: [{note: first}, {wait: never}]}
  - expect: {state: running, notes: [first]}
  - witness: start
x-during: &during
  - witness: lost
  - submit: {task: during, actions: [{note: second}, {wait: never}]}
  - expect: {task: during, state: running, notes: [first, second]}
x-after: &after
  - witness: active
  - check: {state: running, attempt: 1, notes: [first, second]}
  - request: [POST, "/tasks/${main}/cancel", {grace_ms: 3600000}]
  - expect: {state: canceled, attempt: 1, notes: [first, second, stopped]}
  - submit: {task: next, actions: []}
  - expect: {task: next, state: completed, attempt: 1}
  # The returning node has not revived its old session.
  - check: {task: during, state: running, attempt: 1, notes: [first, second, stopped]}

scenarios:
  - name: tasks survive a frozen follower
    needs: [cluster]
    timeout_s: 60
    setup: {cluster: follower, node: {workers.grace_ms: 2000}}
    steps: [*before, {node: SIGSTOP}, *during, {node: SIGCONT}, *after]

  - name: tasks survive a frozen leader
    needs: [cluster]
    timeout_s: 60
    setup: {cluster: leader, node: {workers.grace_ms: 2000}}
    steps: [*before, {node: SIGSTOP}, *during, {node: SIGCONT}, *after]

  - name: tasks survive a killed leader
    needs: [cluster]
    timeout_s: 60
    setup: {cluster: leader, node: {workers.grace_ms: 2000}}
    steps: [*before, {node: kill}, *during, {node: start}, *after]
