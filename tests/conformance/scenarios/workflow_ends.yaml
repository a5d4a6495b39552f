# What a workflow's end does with unfinished branches and children.
x-go: &go {request: [POST, "/tasks/${main}/signals/go", {value: go}]}
x-confirm: &confirm {request: [POST, "/tasks/${main}/signals/confirm", {value: 1}]}
x-retry: &retry {request: [POST, "/tasks/${main}/retry", {}]}
x-debited: &debited {expect: {reason: suspended, notes: [debit]}}
x-actions:
  - &pause {signal: go}
  - &nap {sleep: {name: nap, ms: 3600000}}
  - &debit {step: {name: debit, actions: [{note: debit}]}}
  - &refund {step: {name: refund, actions: [{note: refund}]}}
  - &stuck {step: {name: refund, actions: [{fail: {message: stuck}}]}}
  - &last {step: {name: last, actions: [{note: last}]}}
  - &declined {step: {name: pay, actions: [{fail: {message: declined}}]}}
  - &saga {branch: {as: saga, actions: [{try: {actions: [*debit, *nap], catch: [{shield: [*refund]}]}}, *last]}}
  - &stuck_saga {branch: {as: saga, actions: [{try: {actions: [*debit, *nap], catch: [{shield: [*stuck]}]}}]}}

scenarios:
  - name: a workflow's failure lets a branch clean up, and starts nothing else
    steps:
      - submit: {as: workflow, actions: [*saga, *pause, *declined]}
      - *debited
      - *go
      - expect:
          state: failed
          message: {contains: declined}
          notes: [debit, refund]
          journal: {contains: sleep nap withdrawn}

  - name: a workflow's return waits for a branch that it has canceled
    steps:
      - submit: {as: workflow, actions: [*saga, *pause, {cancel: saga}]}
      - *debited
      - *go
      - expect: {state: completed, result: [go], notes: [debit, refund]}

  - name: a workflow's restart interrupts a branch's step, and then lets the branch clean up
    steps:
      - submit:
          as: workflow
          actions:
            - branch:
                as: saga
                actions:
                  - try:
                      actions: [{step: {name: endless, actions: [{note: began}, {wait: never}]}}]
                      catch: [{shield: [*refund]}]
            - *pause
            - restart: true
            - *last
      - expect: {notes: [began]}
      - *go
      - expect: {state: completed, notes: [began, stopped, refund, last]}

  - name: a listener takes no signal during the cleanup around a restart
    steps:
      - submit:
          as: workflow
          actions:
            - branch: {as: listener, actions: [{signal: item}, {note: lost}]}
            - try:
                actions: [*debit, {restart: true}, {signal: item}]
                finally: [*refund, {shield: [{signal: confirm}]}]
      - expect: {reason: suspended, open: {contains: signal confirm}}
      - request: [POST, "/tasks/${main}/signals/item", {value: 7}]
      - *confirm
      - expect: {state: completed, result: [[], 7], notes: [debit, refund]}

  - name: the cleanup around a restart needs a shield to wait for a signal
    steps:
      - submit: {as: workflow, actions: [*debit, {try: {actions: [{restart: true}, *last], finally: [*pause]}}]}
      - expect: {parking: {contains: ctx.shield}, notes: [debit]}
      - deploy: {actions: [*debit, {try: {actions: [{restart: true}, *last], finally: [{shield: [*pause]}]}}]}
      - *go
      - expect: {state: completed, notes: [debit, last]}

  - name: a branch's cleanup may suspend after a workflow's return, and its replay takes no late signal
    steps:
      - submit:
          as: workflow
          actions:
            - branch:
                as: saga
                actions:
                  - try:
                      actions: [*debit, {signal: late}, {note: unreachable}]
                      catch: [{try: {actions: [*debit]}}, {shield: [*refund, {signal: confirm}, *last]}]
            - *pause
      - *debited
      - *go
      - expect: {reason: suspended, open: {contains: signal confirm}, notes: [debit, refund]}
      - request: [POST, "/tasks/${main}/signals/late", {value: 1}]
      - *confirm
      - expect: {state: completed, result: [go], notes: [debit, refund, last]}

  - name: a branch's failed cleanup fails a workflow, unless that has its own error
    steps:
      - submit: {as: workflow, actions: [*stuck_saga, {start: {as: go, action: *pause}}, {first: [saga, go]}]}
      - submit: {as: workflow, task: own, actions: [*stuck_saga, *pause, *declined]}
      - expect: {notes: [debit, debit]}
      - *go
      - request: [POST, "/tasks/${own}/signals/go", {value: go}]
      - expect: {state: failed, message: {contains: stuck}}
      - expect: {task: own, state: failed, message: {contains: declined}, journal: {contains: step refund failed}}

  - name: a workflow that returns too early is parked before its branch is canceled
    steps:
      - submit: {as: workflow, actions: [*saga, *pause, *last, {signal: confirm}]}
      - *debited
      - *go
      - expect: {reason: suspended, notes: [debit, last]}
      - deploy: {actions: [*saga, *pause]}
      - *confirm
      - expect: {parking: {contains: last}, open: {contains: sleep nap}, notes: [debit, last]}

  - name: a parked workflow cancels no branch
    steps:
      - submit: {as: workflow, actions: [*saga, *pause, {throw: a typo}]}
      - *debited
      - *go
      - expect: {parking: {contains: a typo}, open: {contains: sleep nap}, notes: [debit]}

  - name: a retry resumes a branch that a workflow's failure has canceled, if it had no cleanup
    steps:
      - submit:
          as: workflow
          actions: [&other {branch: {as: other, actions: [*debit, {signal: confirm}, *last]}}, *pause, *declined]
      - *debited
      - *go
      - expect: {state: failed}
      - deploy: {actions: [*other, *pause, {step: {name: pay, actions: []}}, {await: other}]}
      - *retry
      - *confirm
      - expect: {state: completed, notes: [debit, last]}

  - name: a failed workflow keeps its limit until its child has cleaned up
    steps:
      - request: [POST, /limits, {name: "${id}", max_running: 1}]
      - submit:
          as: workflow
          spec: &limited {limits: [{name: "${id}"}]}
          actions: &leaves_child
            - start:
                as: kid
                action:
                  call:
                    - try:
                        actions: [*debit, *nap]
                        catch:
                          - shield: [{step: {name: undo, actions: [{note: undoing}, {wait: end}, {note: undone}]}}]
            - *pause
            - *declined
      - expect: {notes: [debit], children: [blocked]}
      - submit: {task: next, actions: [{note: next}], spec: *limited}
      - *go
      - expect: {reason: suspended, notes: [debit, undoing]}
      - open: end
      - expect: {state: failed, message: {contains: declined}}
      - expect: {task: next, state: completed, notes: [debit, undoing, undone, next]}

  - name: a failed workflow keeps its serial key until its child has cleaned up
    steps:
      - submit:
          as: workflow
          spec: &serial {unique: {key: "${id}", lasting: waiting, is_serial: true}}
          actions: *leaves_child
      - expect: {notes: [debit], children: [blocked]}
      - submit: {task: next, actions: [{note: next}], spec: *serial}
      - *go
      - expect: {reason: suspended, notes: [debit, undoing]}
      - open: end
      - expect: {task: next, state: completed, notes: [debit, undoing, undone, next]}

  - name: a workflow keeps its limit while it waits, and after its failure until its child has left a shield
    steps:
      - request: [POST, /limits, {name: "${id}", max_running: 1}]
      - submit:
          as: workflow
          spec: *limited
          actions:
            - start: {as: kid, action: {call: [{shield: [{step: {name: pay, actions: [{note: began}, {wait: end}]}}]}]}}
            - *pause
            - *declined
      - expect: {reason: suspended, notes: [began]}
      - submit: {task: next, actions: [{note: next}], spec: *limited}
      - *go
      - expect: {reason: suspended, journal: {contains: step pay failed}}
      - check: {task: next, state: queued}
      - open: end
      - expect: {state: failed, message: {contains: declined}}
      - expect: {task: next, state: completed, notes: [began, next]}

  - name: a retry repeats a workflow's failed refund, and not the failure that led to it
    steps:
      - submit: {as: workflow, actions: [{try: {actions: [*declined], catch: [{shield: [*last, *stuck]}]}}]}
      - expect: {state: failed, message: {contains: stuck}}
      - deploy:
          actions:
            - try: {actions: [{step: {name: pay, actions: [{note: paid}]}}], catch: [{shield: [*last, *refund]}]}
      - *retry
      - expect: {state: completed, notes: [last, refund], journal: {contains: step pay failed}}

  - name: a retry resumes a branch after an error that the workflow itself has raised
    steps:
      - submit: {as: workflow, actions: [*other, *pause, {fail: {message: sold out}}]}
      - *debited
      - *go
      - expect: {state: failed}
      - deploy: {actions: [*other, *pause, {await: other}]}
      - *retry
      - *confirm
      - expect: {state: completed, notes: [debit, last]}

  - name: a workflow warns of a cancel that only an unawaited step has received
    steps:
      - submit:
          as: workflow
          actions:
            - &hasty
              try:
                actions: [{start: {as: ship, action: {step: {name: ship, actions: [{note: began}, {wait: never}]}}}}]
                catch: [{shield: [*refund]}]
      - expect: {notes: [began]}
      - &cancel {request: [POST, "/tasks/${main}/cancel", {}]}
      - expect: {state: canceled, notes: [began, stopped], warnings: {contains: has run no cleanup}}

  - name: a workflow also warns of a missed cancel when it is replayed and restarts
    steps:
      - submit: {as: workflow, actions: [*hasty, {shield: [*pause]}, {restart: true}, *last]}
      - expect: {notes: [began]}
      - *cancel
      - expect: {reason: suspended, journal: {contains: step ship canceled}}
      - *go
      - expect: {state: canceled, notes: [began, stopped], warnings: {contains: has run no cleanup}}

  - name: a workflow warns of the signals that its listener has not taken
    steps:
      - submit:
          as: workflow
          actions: [{branch: {as: listener, actions: [{number: item}, *nap, {number: item}]}}, *pause]
      - request: [POST, "/tasks/${main}/signals/item", {value: lots}]
      - expect: {reason: suspended, flags: [signal item rejected]}
      - &item {request: [POST, "/tasks/${main}/signals/item", {value: 1}]}
      - *item
      - *item
      - *go
      - expect: {state: completed, warnings: {contains: "signals are dropped: item (2)"}}

  - name: a workflow warns of no signal that a restart has moved
    steps:
      - submit: {as: workflow, actions: [*pause, {restart: true}, {signal: item}]}
      - *item
      - *go
      - expect: {state: completed, result: [go, 1]}
      - check: {warnings: {lacks: dropped}}
