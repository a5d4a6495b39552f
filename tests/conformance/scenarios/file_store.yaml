# While the store is full or unreachable, a task waits and keeps its finished work.
setup: {node: {files.bytes_max: 1048576}}
x-waits: &waits
  - expect: {state: running, attempt: 1, progress: {contains: waiting for the file store}}
x-large-output: &large_output
  - submit:
      actions: [{note: ran}, {write: {path: out, text: "${id}", times: 100000}}]
      spec: {outputs: [{name: out, path: out}]}
  - *waits

scenarios:
  - name: an output waits for a store that is unreachable
    steps:
      - submit:
          inputs: {in: "${id}"}
          actions: [{note: ran}, {wait: go}, {write: {path: out, text: "out ${id}"}}]
          spec: {outputs: [{name: out, path: out}]}
      - expect: {notes: [ran]}
      - store: unmount
      - open: go
      - *waits
      - store: mount
      - expect: {state: completed, attempt: 1, outputs: {out: "out ${id}"}, notes: [ran]}

  - name: a file in a result waits for a store that is unreachable
    steps:
      - submit: {inputs: {in: "${id}"}, actions: [{note: ran}, {wait: go}, {upload: "value ${id}"}]}
      - expect: {notes: [ran]}
      - store: unmount
      - open: go
      - *waits
      - store: mount
      - expect: {state: completed, attempt: 1, result: [{file: "value ${id}"}], notes: [ran]}

  - name: a task without inputs waits to store a file
    steps:
      - submit: {task: first, actions: [{upload: "first ${id}"}]}
      - expect: {task: first, state: completed}
      - store: unmount
      - submit: {actions: [{upload: "${id}"}]}
      - *waits
      - store: mount
      - expect: {state: completed, attempt: 1, result: [{file: "${id}"}]}

  - name: an input waits for a store that is unreachable
    steps:
      - submit: {inputs: {in: "${id}"}, actions: [{read: in}], spec: {delay_ms: 3600000}}
      - store: unmount
      - request: [POST, "/tasks/${main}/move", {delay_ms: 0}]
      - *waits
      - store: mount
      - expect: {state: completed, attempt: 1, result: ["${id}"]}

  - name: a cancel ends the wait for a full store
    steps:
      - *large_output
      - request: [POST, "/tasks/${main}/cancel", {grace_ms: 3600000}]
      - expect: {state: canceled, attempt: 1}

  - name: an output waits until a full store has room
    steps:
      - *large_output
      - node: {restart: {files.bytes_max: 104857600}}
      - expect: {state: completed, attempt: 1, outputs: {out: "${id}*100000"}, notes: [ran]}
