# The helpers for long-lived functions: batches and entities.
x-actions:
  - &hour 3600000
  - &entity {as: entity, actions: [{serve: {}}]}
  - &megabyte {step: {name: large, actions: [{repeat: {text: x, times: 1000000}}]}}

scenarios:
  - name: a batch ends at its size, and leaves the other signals for the next one
    steps:
      - submit:
          as: workflow
          actions:
            - wait: sent
            - batch: {name: edit, max_size: 2, max_wait_ms: *hour}
            - batch: {name: edit, max_size: 2, max_wait_ms: *hour}
      - message: {name: edit, value: 1}
      - message: {name: edit, value: 2}
      - message: {name: edit, value: 3}
      - open: sent
      - expect: {reason: suspended}
      - message: {name: edit, value: 4}
      - expect: {state: completed, result: [[1, 2], [3, 4]]}

  - name: a batch ends after a pause, after its longest wait, or empty after its timeout, and replays alike
    steps:
      - submit:
          as: workflow
          actions:
            - wait: sent
            - batch: {name: quiet, quiet_ms: 20, max_wait_ms: *hour}
            - batch: {name: steady, quiet_ms: *hour, max_wait_ms: 20}
            - batch: {name: none, timeout_ms: 20, max_wait_ms: *hour}
            - note: collected
            - signal: go
            - batch: {name: quiet, quiet_ms: 20, max_wait_ms: *hour}
      - message: {name: quiet, value: 1}
      - message: {name: quiet, value: 2}
      - message: {name: steady, value: 3}
      - open: sent
      - expect: {reason: suspended, notes: {contains: collected}}
      - message: {name: quiet, value: 4}
      - message: {name: steady, value: 5}
      - message: {name: none, value: 6}
      - message: {name: go, value: go}
      - expect: {state: completed, result: [[1, 2], [3], [], go, [4]]}

  - name: an entity handles one message at a time in order of arrival, and publishes its state
    steps:
      - submit: *entity
      - expect: {published_values: {state: []}}
      - message: {name: right, request: a, actions: [{step: {name: slow, actions: [{note: slow}, {wait: end}]}}]}
      - message: {name: right, actions: []}
      - message: {name: left, request: b, actions: [{step: {name: next, actions: [{note: next}]}}]}
      - message: {name: right, request: c, actions: []}
      - expect: {notes: [slow], replies: {a: pending, b: pending, c: pending}, published_values: {state: []}}
      - open: end
      - expect: {replies: {a: [right], b: [right, right, left], c: [right, right, left, right]}}
      - check: {published_values: {state: [right, right, left, right]}, notes: [slow, next]}
      - check: {journal: {contains: "step right.state:2 completed"}}

  - name: a failure in a handler rejects its request or logs its signal, and restores the state
    steps:
      - message: {name: left, request: a, actions: [], start: *entity}
      - message: {name: right, request: b, actions: [{fail: {message: overdrawn}}]}
      - message: {name: right, request: c, actions: [{step: {name: pay, actions: [{fail: {message: declined}}]}}]}
      - message: {name: right, actions: [{fail: {message: nobody waits}}]}
      - message: {name: left, request: d, actions: []}
      - expect:
          replies: {a: [left], b: rejected, c: rejected, d: [left, left]}
          rejections: {contains: overdrawn}
          warnings: {contains: nobody waits}
          published_values: {state: [left, left]}
          failures: 0

  - name: an idle entity returns its state, and the next message starts from the initial one
    steps:
      - message: {name: left, request: a, actions: [], start: &idle {as: entity, actions: [{serve: {idle_ms: 20}}]}}
      - expect: {state: completed, result: [[left]], published_values: {state: [left]}}
      - message: {task: next, name: right, request: b, actions: [], start: *idle}
      - expect: {task: next, state: completed, replies: {a: [left], b: [right]}}

  - name: an entity restarts with its state when its results are large, and loses no request
    timeout_s: 180
    steps:
      - message:
          name: left
          request: a
          actions: [{wait: sent}, {loop: {times: 9, actions: [*megabyte]}}]
          start: *entity
      - message: {name: right, request: b, actions: []}
      - open: sent
      - expect: {replies: {a: [left], b: [left, right]}}
      - check: {generation: 1, journal: {lacks: step large completed}, published_values: {state: [left, right]}}

  - name: an entity restarts after as many messages as it is told
    steps:
      - submit: {as: entity, actions: [{serve: {restart_every: 2}}]}
      - message: {name: left, request: a, actions: []}
      - expect: {replies: {a: [left]}, reason: suspended, generation: 0}
      - message: {name: right, request: b, actions: []}
      - expect: {generation: 1, journal: []}
      - message: {name: left, request: c, actions: []}
      - expect: {replies: {a: [left], b: [left, right], c: [left, right, left]}, generation: 1}

  - name: a bug in an entity's first message parks it, and later messages wait for it
    steps:
      - message: {name: left, request: a, actions: [{throw: a typo}], start: *entity}
      - expect: {parking: {contains: a typo}}
      - message: {task: same, name: right, request: b, actions: [], start: *entity}
      - expect: {task: same, parking: {contains: a typo}, replies: {a: pending, b: pending}}

  - name: the advice to restart comes with the thousandth result, also on a replay
    long: true
    timeout_s: 120
    steps:
      - submit:
          as: workflow
          actions:
            - loop: {times: 999, actions: [&small {step: {name: small, actions: []}}]}
            - should_restart: true
            - *small
            - should_restart: true
            - signal: go
      - expect: {reason: suspended}
      - message: {name: go, value: go}
      - expect: {state: completed, result: [false, [], true, go]}
