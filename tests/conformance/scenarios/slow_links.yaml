# Transfers that take longer than the grace period, and than a request's usual timeout.
setup: {node: {workers.grace_ms: 3000}}
scenarios:
  - name: a large result arrives, and does not block a later task for ever
    timeout_s: 90
    steps:
      - link: {bytes_per_second: {up: 60000}}
      - submit: {actions: [{note: large}, {repeat: {text: x, times: 400000}}]}
      - expect: {notes: [large]}
      - submit: {task: small, actions: [{note: small}]}
      - expect: {state: completed, attempt: 1, result: [x*400000]}
      - expect: {task: small, state: completed, failures: 0, notes: [large, small]}

  - name: files arrive at the slowest supported rate
    timeout_s: 60
    steps:
      - link: {bytes_per_second: {up: 1000000, down: 1000000}}
      - submit:
          inputs: {in: {text: "${id}", times: 300000}}
          actions: [{write: {path: out, text: "${id}!", times: 280000}}]
          spec: {outputs: [{name: out, path: out}, {name: copy, path: in}]}
      - expect: {state: completed, attempt: 1, outputs: {out: "${id}!*280000", copy: "${id}*300000"}}

  - name: a result arrives that takes twenty seconds to send
    long: true
    timeout_s: 120
    steps:
      - link: {bytes_per_second: {up: 20000}}
      - submit: {actions: [{repeat: {text: x, times: 400000}}]}
      - expect: {state: completed, attempt: 1, result: [x*400000]}
