# The only node restarts, so the worker's session ends and its tasks stay.
scenarios:
  - name: a cancel that the worker missed arrives with its new session
    steps:
      - submit: {actions: [{note: began}, {wait: never}]}
      - expect: {state: running, notes: [began]}
      - worker: SIGSTOP
      - node: kill
      - node: start
      - request: [POST, "/tasks/${main}/cancel", {grace_ms: 3600000}]
      - worker: SIGCONT
      - expect: {state: canceled, attempt: 1, notes: [began, stopped]}

  - name: a task that ends while the node is down is reported afterwards
    steps:
      - submit: {actions: [{note: began}, {wait: go}, {note: ended}, {value: 1}]}
      - expect: {state: running, notes: [began]}
      - node: kill
      - open: go
      - expect: {notes: [began, ended]}
      - node: start
      - expect: {state: completed, attempt: 1, result: [1], notes: [began, ended]}

  - name: outputs that are made while the node is down are stored afterwards
    steps:
      - submit:
          actions: [{note: began}, {wait: go}, {write: {path: out, text: "${id}"}}, {note: ended}]
          spec: {outputs: [{name: out, path: out}]}
      - expect: {state: running, notes: [began]}
      - node: kill
      - open: go
      - expect: {notes: [began, ended]}
      - allow_ms: 500
      - node: start
      - expect: {state: completed, attempt: 1, outputs: {out: "${id}"}}

  - name: outputs outlast a node that is down for longer than a client's timeout
    long: true
    timeout_s: 90
    steps:
      - submit:
          actions: [{note: began}, {wait: go}, {write: {path: out, text: "${id}"}}, {note: ended}]
          spec: {outputs: [{name: out, path: out}]}
      - expect: {state: running, notes: [began]}
      - node: kill
      - open: go
      - allow_ms: 70000
      - node: start
      - expect: {state: completed, attempt: 1, outputs: {out: "${id}"}}
