# Bugs and parking, bad signals, kept limits, rehearsals and versions.
x-suspended: &suspended {expect: {reason: suspended, open: {contains: signal go}}}
x-go: &go {request: [POST, "/tasks/${main}/signals/go", {value: go}]}
x-actions:
  - &pause {signal: go}
  - &first {step: {name: first, actions: [{note: first}]}}
  - &last {step: {name: last, actions: [{note: last}]}}
  - &declined {step: {name: pay, actions: [{fail: {message: declined}}]}}
  - &paid {step: {name: pay, actions: [{note: paid}]}}

scenarios:
  - name: failures that the code foresees do not park a workflow
    steps:
      - submit: {as: workflow, actions: [*first, {fail: {message: sold out}}]}
      - submit:
          as: workflow
          task: step
          actions: [{step: {name: pay, max_attempts: 1, actions: [{throw: no funds}]}}]
      - submit: {as: workflow, task: call, actions: [{call: [{fail: {message: no courier}}]}]}
      - submit:
          as: workflow
          task: withdrawal
          actions: [*first, {start: {as: nap, action: {sleep: {name: nap, ms: 3600000}}}}, {cancel: nap}, {await: nap}]
      - expect: {state: failed, message: {contains: sold out}}
      - expect: {task: step, state: failed, message: {contains: no funds}}
      - expect: {task: call, state: failed, message: {contains: no courier}}
      - expect: {task: withdrawal, state: failed, journal: {contains: sleep nap withdrawn}}

  - name: an exception in a task uses the retry policy
    steps:
      - submit: {actions: [{throw: a typo}]}
      - expect: {state: scheduled, failures: 1, parking: null, message: {contains: a typo}}

  - name: a bug that the worker detects runs no cleanup
    steps:
      - submit: {as: workflow, actions: [*first, *pause]}
      - *suspended
      - deploy: {actions: [{try: {actions: [*last], catch: [{note: cleanup}]}}, *first, *pause]}
      - *go
      - expect: {parking: {contains: first}, notes: [first]}

  - name: a parked workflow keeps its child, accepts signals, and continues after a fix
    steps:
      - submit:
          as: workflow
          actions:
            - &kid {start: {as: kid, action: {call: [{wait: end}, {value: kid}]}}}
            - *first
            - throw: a typo
      - expect: {state: scheduled, reason: parked, parking: {contains: a typo}, children: [running], failures: 0}
      - *go
      - open: end
      - deploy: {actions: [*kid, *first, *pause, {await: kid}]}
      - expect: {state: completed, result: [[], go, [kid]], notes: [first], failures: 0}

  - name: a retry of a canceled workflow resumes only its failed cleanup
    steps:
      - submit: {as: workflow, actions: [{try: {actions: [*pause], catch: [{shield: [*first, *declined]}]}}, *last]}
      - *suspended
      - request: [POST, "/tasks/${main}/cancel", {}]
      - expect: {state: canceled, journal: {contains: step pay failed}}
      - deploy: {actions: [{try: {actions: [*pause], catch: [{shield: [*first, *paid]}]}}, *last]}
      - request: [POST, "/tasks/${main}/retry", {}]
      - expect: {state: canceled, journal: {contains: step pay completed}, notes: [first, paid]}

  - name: a bug before the first entry fails a workflow as usual
    steps:
      - submit: {as: workflow, actions: [{throw: a typo}], spec: {retry: {max_attempts: 1}}}
      - expect: {state: failed, message: {contains: a typo}, parking: null}

  - name: a workflow continues without a signal that fails its schema
    steps:
      - submit: {as: workflow, actions: [{number: amount}]}
      - expect: {reason: suspended}
      - request: [POST, "/tasks/${main}/signals/amount", {value: lots}]
      - expect: {reason: suspended, flags: [signal amount rejected]}
      - request: [POST, "/tasks/${main}/signals/amount", {value: 7}]
      - expect: {state: completed, result: [7], failures: 0}

  - name: a signal that fails its schema in an unawaited branch is rejected at once
    steps:
      - submit: {as: workflow, actions: [{branch: {as: b, actions: [{number: amount}, *last]}}, *pause, {await: b}]}
      - *suspended
      - request: [POST, "/tasks/${main}/signals/amount", {value: lots}]
      - expect: {reason: suspended, flags: [signal amount rejected]}
      - request: [POST, "/tasks/${main}/signals/amount", {value: 7}]
      - expect: {notes: [last]}
      - *go
      - expect: {state: completed, result: [go, [7, []]], failures: 0}

  - name: an error in an unawaited branch is logged at a suspension, and raised at the end
    steps:
      - submit: {as: workflow, actions: [{branch: {as: b, actions: [*first, {fail: {message: sold out}}]}}, *pause]}
      - expect: {reason: suspended, warnings: {contains: sold out}, parking: null}
      - *go
      - expect: {state: failed, message: {contains: sold out}}

  - name: a mistake in an unawaited branch parks a workflow, and does not hold up its cancel
    steps:
      - submit:
          as: workflow
          actions:
            - branch: {as: b, actions: [*first, {mistake: a typo}]}
            - try: {actions: [{signal: never}], catch: [{shield: [*pause, *last]}]}
      - expect: {parking: {contains: a typo}}
      - request: [POST, "/tasks/${main}/cancel", {}]
      - *suspended
      - *go
      - expect: {state: canceled, notes: [first, last]}
      - check: {warnings: {lacks: no cleanup}}

  - name: a signal that was taken and then fails its schema is a bug
    steps:
      - submit: {as: workflow, actions: [{signal: amount}, *first, *pause]}
      - request: [POST, "/tasks/${main}/signals/amount", {value: lots}]
      - *suspended
      - deploy: {actions: [{number: amount}, *first, *pause]}
      - *go
      - expect: {reason: parked, flags: []}

  - name: a signal's idempotency key outlasts restarts
    steps:
      - submit: {actions: [{signal: pay}, {restart: true}, {restart: true}, {restart: true}, *pause, {signal: pay}]}
      - request: [POST, "/tasks/${main}/signals/pay", {value: 1, idempotency_key: once}]
      - *suspended
      - response: {to: [POST, "/tasks/${main}/signals/pay", {value: 2, idempotency_key: once}], contains: warning}
      - response: {to: [POST, "/tasks/${main}/signals/go", {idempotency_key: once}], contains: already_exists}
      - request: [POST, "/tasks/${main}/signals/pay", {value: 3}]
      - *go
      - expect: {state: completed, result: [1, go, 3]}

  - name: a workflow keeps its limit while it waits
    steps:
      - request: [POST, /limits, {name: "${id}", max_running: 1}]
      - submit: {as: workflow, actions: [*pause, *first], spec: &limited {limits: [{name: "${id}"}]}}
      - *suspended
      - submit: {task: next, actions: [{note: next}], spec: *limited}
      - expect: {task: next, state: queued, explanation: {contains: "${main}"}}
      - *go
      - expect: {task: next, state: completed, notes: [first, next]}

  - name: a call fails if its child needs a key that the workflow keeps
    steps:
      - request: [POST, /limits, {name: "${id}", max_running: 1}]
      - submit: {as: workflow, actions: [{child: {limits: ["${id}"], actions: [{note: child}]}}], spec: *limited}
      - expect: {state: failed, message: {contains: "${id}"}, notes: []}

  - name: a rehearsal lists the runs that would break, and changes nothing
    steps:
      - submit: {as: workflow, actions: [*first, *pause]}
      - submit: {as: lenient, task: lenient, actions: [*first, *pause]}
      - submit: {as: workflow, task: fine, actions: [*first, *pause]}
      - *suspended
      - expect: {task: lenient, reason: suspended}
      - expect: {task: fine, reason: suspended}
      - deploy: {actions: [*last, *first, *pause]}
      - deploy: {task: lenient, actions: [*last, *first, *pause]}
      - deploy: {task: fine, actions: [*first, *last, *pause]}
      - rehearse: [main, lenient]
      - check: {reason: suspended, parking: null, notes: [first, first, first]}
      - check: {task: fine, reason: suspended, journal: [step first completed]}

  - name: a run stays on its version, which can be drained, until it is moved
    needs: [workflows]
    setup: {worker: {version: "${type}-1"}}
    steps:
      - submit: {as: workflow, actions: [*pause, *first, {signal: again}, *last]}
      - expect: {reason: suspended, version: "${type}-1"}
      - request: [POST, "/worker-versions/${type}-1/drain", {}]
      - submit: {task: later, actions: [*pause]}
      - *go
      - expect: {reason: suspended, notes: [first]}
      - check: {task: later, state: queued}
      - worker: crash
      - worker: {start: {version: "${type}-2"}}
      - request: [POST, "/tasks/${main}/signals/again", {value: 1}]
      - expect: {task: later, reason: suspended, version: "${type}-2"}
      - check: {state: queued, explanation: {contains: "${type}-1"}}
      - request: [POST, "/tasks/${main}/move", {to_version: "${type}-2"}]
      - expect: {state: completed, notes: [first, last]}
