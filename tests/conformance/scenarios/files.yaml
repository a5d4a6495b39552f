# Declared inputs and outputs, and files as values.
scenarios:
  - name: a task reads its inputs and stores its outputs
    steps:
      - submit:
          inputs: {in.txt: "in ${id}", deep/in.txt: "deep ${id}"}
          actions: [{read: in.txt}, {read: deep/in.txt}, {write: {path: out.txt, text: "out ${id}"}}]
          spec: {outputs: [{name: out, path: out.txt}]}
      - expect: {state: completed, attempt: 1, result: ["in ${id}", "deep ${id}"], outputs: {out: "out ${id}"}}

  - name: an output can be empty, or have several pieces
    steps:
      - submit:
          actions: [{write: {path: empty, text: ""}}, {write: {path: large, text: "${id}", times: 360000}}]
          spec: {outputs: [{name: empty, path: empty}, {name: large, path: large}]}
      - expect: {state: completed, outputs: {empty: "", large: "${id}*360000"}}

  - name: a missing output fails the task for good
    steps:
      - submit: {actions: [], spec: {outputs: [{name: out, path: absent.txt}]}}
      - expect: {state: failed, attempt: 1, message: {contains: absent.txt}}

  - name: an optional output may be missing
    steps:
      - submit: {actions: [], spec: {outputs: [{name: out, path: absent.txt, is_optional: true}]}}
      - expect: {state: completed, outputs: {}}

  - name: a failure keeps only the outputs that are marked always
    steps:
      - submit:
          actions: [{write: {path: a, text: "a ${id}"}}, {write: {path: b, text: "b ${id}"}}, {fail: {message: broke}}]
          spec: {outputs: [{name: kept, path: a, is_always: true}, {name: dropped, path: b}]}
      - expect: {state: failed, outputs: {kept: "a ${id}"}}

  - name: a canceled task keeps no outputs
    steps:
      - submit:
          actions: [{write: {path: out, text: "${id}"}}, {note: began}, {wait: never}]
          spec: {outputs: [{name: out, path: out, is_always: true}]}
      - expect: {state: running, notes: [began]}
      - request: [POST, "/tasks/${main}/cancel", {grace_ms: 3600000}]
      - expect: {state: canceled, outputs: {}}

  - name: a result can name a file
    steps:
      - submit: {actions: [{upload: "${id}"}]}
      - expect: {state: completed, result: [{file: "${id}"}]}

  - name: a task with inputs and a working directory runs again after its worker crashed
    needs: [commands]
    steps:
      - submit:
          inputs: {in.txt: "${id}"}
          process: {cwd: "${folder}"}
          actions: [{note: began}, {wait: go}, {read: in.txt}]
      - expect: {notes: [began]}
      - worker: crash
      - worker: start
      - expect: {state: running, attempt: 2, notes: {one_of: [[began, began], [began, stopped, began]]}}
      - open: go
      - expect: {state: completed, attempt: 2, result: ["${id}"]}
