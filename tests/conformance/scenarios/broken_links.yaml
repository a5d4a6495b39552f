# Connections break, but the worker is back within its grace period.
scenarios:
  - name: a running task survives the loss of all connections
    steps:
      - submit: {actions: [{note: began}, {wait: go}, {value: 1}]}
      - expect: {state: running, notes: [began]}
      - link: cut
      - expect: {link: [connected]}
      - open: go
      - expect: {state: completed, attempt: 1, result: [1], notes: [began]}

  - name: a task whose assignment was lost runs once
    steps:
      - submit: {task: first, actions: []}
      - expect: {task: first, state: completed}
      - link: {stall: down}
      - submit: {actions: [{note: ran}]}
      - expect: {state: leased}
      - link: cut
      - link: restore
      - expect: {state: completed, failures: 0}
      - check: {notes: [ran]}

  - name: a report that was lost is sent again
    steps:
      - submit: {actions: [{note: began}, {wait: go}, {note: ended}, {value: 1}]}
      - expect: {state: running, notes: [began]}
      - link: {stall: up}
      - open: go
      - expect: {notes: [began, ended]}
      - allow_ms: 200
      - link: cut
      - link: restore
      - expect: {state: completed, attempt: 1, result: [1], notes: [began, ended]}

  - name: a failure whose response was lost counts once
    steps:
      - submit: {actions: [{note: began}, {wait: go}, {fail: {message: not today, is_retryable: true}}]}
      - expect: {state: running, notes: [began]}
      - lose_response: {open: go, until: {state: scheduled}}
      - submit: {task: next, actions: []}
      - expect: {task: next, state: completed}
      - check: {state: scheduled, failures: 1, reports: [started, retry_scheduled], notes: [began]}

  - name: a log line whose response was lost appears once
    steps:
      - submit: {actions: [{note: began}, {wait: go}, {log: first}, {wait: more}, {log: second}]}
      - expect: {state: running, notes: [began]}
      - lose_response: {open: go, until: {log: [first]}}
      - open: more
      - expect: {state: completed, attempt: 1}
      - check: {log: [first, second]}

  - name: a step whose response was lost runs once
    steps:
      - submit: {actions: [{step: {name: charge, actions: [{note: ran}, {wait: go}, {value: 7}]}}]}
      - expect: {state: running, notes: [ran]}
      - lose_response: {open: go, until: {journal: [step charge completed]}}
      - expect: {state: completed, failures: 0, result: [[7]], notes: [ran]}

  - name: an upload goes on after its connection broke
    steps:
      - submit:
          actions: [{write: {path: out, text: "${id}", times: 50000}}, {note: began}, {wait: go}, {note: ended}]
          spec: {outputs: [{name: out, path: out}]}
      - expect: {state: running, notes: [began]}
      - link: {bytes_per_second: {up: 50000}}
      - open: go
      - expect: {notes: [began, ended]}
      - allow_ms: 500
      - link: cut
      - link: restore
      - expect: {state: completed, attempt: 1, outputs: {out: "${id}*50000"}}

  - name: a download goes on after its connection broke
    steps:
      - link: {bytes_per_second: {down: 50000}}
      - submit: {inputs: {in: {text: "${id}", times: 40000}}, actions: [{read: in}]}
      - expect: {reports: {contains: started}}
      - allow_ms: 500
      - link: cut
      - link: restore
      - expect: {state: completed, attempt: 1, result: ["${id}*40000"]}

  - name: a call does not fail on an idle connection that the other side has closed
    steps:
      - submit:
          actions:
            - publish: first.${id}
            - note: began
            - wait: idle
            - note: busy
            - block: go
            - publish: second.${id}
      - expect: {state: running, notes: [began]}
      - open: idle
      - expect: {notes: [began, busy]}
      - link: cut
      - expect: {link: [connected]}
      - allow_ms: 1000
      - open: go
      - expect: {state: completed, attempt: 1, published: ["first.${id}", "second.${id}"]}
