# The worker's credentials are replaced while it runs, and the old ones end.
x-steps: &steps
  - submit: {actions: [{note: began}, {wait: go}]}
  - expect: {state: running, notes: [began]}
  - credentials: renew
  - allow_ms: 4000  # the node would have lost a worker that still used the old ones
  - check: {state: running, attempt: 1, notes: [began]}
  - submit: {task: next, actions: []}
  - expect: {task: next, state: completed, attempt: 1}
  - open: go
  - expect: {state: completed, attempt: 1}

scenarios:
  - name: the worker uses its renewed certificate
    needs: [certificates]
    setup: {credentials: certificate, node: {workers.grace_ms: 2000}}
    steps: *steps

  - name: the worker uses its renewed token
    needs: [tokens]
    setup: {credentials: token, node: {workers.grace_ms: 2000}}
    steps: *steps
