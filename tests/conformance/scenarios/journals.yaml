# Workflows. python/tests/conformance has the tests of their whole API, and of crashes at every point.
x-wake: &wake
  - expect: {reason: suspended}
  - request: [POST, "/tasks/${main}/signals/go", {value: woken}]

scenarios:
  - name: a replay repeats neither steps nor log lines
    steps:
      - submit:
          actions: [{log: before}, {step: {name: one, actions: [{note: ran}, {value: 1}]}}, {signal: go}, {log: after}]
      - *wake
      - expect:
          state: completed
          failures: 0
          result: [[1], woken]
          journal: [signal go completed, step one completed]
          log: [before, after]
          notes: [ran]

  - name: a function sleeps and calls a child
    steps:
      - submit: {actions: [{sleep: {name: nap, ms: 10}}, {call: [{note: child}, {value: 2}]}]}
      - expect: {state: completed, failures: 0, result: [[2]], journal: {contains: sleep nap completed}, notes: [child]}

  - name: a step that fails for good fails the task
    steps:
      - submit: {actions: [{step: {name: pay, actions: [{note: ran}, {fail: {message: no funds}}]}}]}
      - expect: {state: failed, attempt: 1, message: {contains: no funds}, journal: [step pay failed], notes: [ran]}

  - name: a restart keeps only the signals that were not taken
    steps:
      - submit: {actions: [{signal: n}, {restart: true}, {signal: n}], spec: {delay_ms: 3600000}}
      - request: [POST, "/tasks/${main}/signals/n", {value: 1}]
      - request: [POST, "/tasks/${main}/signals/n", {value: 2}]
      - request: [POST, "/tasks/${main}/move", {delay_ms: 0}]
      - expect: {state: completed, failures: 0, result: [1, 2]}

  - name: a function that took a signal returns a file
    steps:
      - submit: {actions: [{signal: go}, {upload: "${id}"}]}
      - request: [POST, "/tasks/${main}/signals/go", {value: hello}]
      - expect: {state: completed, failures: 0, result: [hello, {file: "${id}"}]}

  - name: a file from a step survives a replay
    steps:
      - submit: {actions: [{step: {name: make, actions: [{note: ran}, {upload: "${id}"}]}}, {signal: go}]}
      - *wake
      - expect: {state: completed, failures: 0, result: [[{file: "${id}"}], woken], notes: [ran]}

  - name: a recorded step does not run again after a crash
    steps:
      - submit: {actions: [{step: {name: one, actions: [{note: ran}, {value: 1}]}}, {note: between}, {block: go}]}
      - expect: {notes: [ran, between], journal: [step one completed]}
      - worker: crash
      - worker: start
      - open: go
      # A worker that starts slowly may return the task unstarted, which counts as an attempt.
      - expect: {state: completed, attempt: {above: 1}, failures: 0, result: [[1]], notes: [ran, between, between]}
