# Timeouts, handles, cancels, shields, races and unfinished work.
x-cancel: &cancel {request: [POST, "/tasks/${main}/cancel", {}]}
x-go: &go {request: [POST, "/tasks/${main}/signals/go", {value: go}]}
x-actions:
  - &pause {signal: go}
  - &endless {step: {name: endless, max_attempts: 5, actions: [{note: began}, {wait: never}]}}
  - &first {step: {name: first, actions: [{note: first}]}}
  - &last {step: {name: last, actions: [{note: last}]}}
  - &refund {step: {name: refund, actions: [{note: refund}]}}

scenarios:
  - name: a timeout interrupts each try of one step
    steps:
      - submit:
          actions:
            - start: {as: other, action: {step: {name: other, actions: [{wait: end}, {value: 1}]}}}
            - try: {actions: [{step: {name: slow, timeout_ms: 1500, max_attempts: 2, actions: [{wait: never}]}}]}
            - await: other
      - expect: {journal: [step slow failed]}
      - open: end
      - expect: {state: completed, failures: 0, result: [[timed out], [1]], notes: [stopped, stopped]}

  - name: a child gets a signal from its handle once
    steps:
      - submit:
          actions:
            - start: {as: kid, action: {child: {name: kid, actions: [{signal: item}, {signal: item}]}}}
            - send: {to: kid, signal: item, value: tea}
            - *pause
            - send: {to: kid, signal: item, value: milk}
            - await: kid
      - expect: {reason: suspended, open: {contains: signal go}}
      - *go
      - expect: {state: completed, result: [go, [tea, milk]]}

  - name: a handle gives the id of its child
    steps:
      - submit: {actions: [{start: {as: kid, action: {call: [{value: 1}]}}}, {id: kid}, {await: kid}]}
      - expect: {state: completed, result: [child 1, [1]]}

  - name: canceling a handle withdraws a wait, a step or a child, and not the task
    steps:
      - submit:
          as: workflow
          actions:
            - start: {as: nap, action: {sleep: {name: nap, ms: 3600000}}}
            - start: {as: step, action: *endless}
            - start: {as: kid, action: {child: {name: kid, actions: [{note: began}, {wait: never}]}}}
            - *pause
            - {cancel: nap}
            - {cancel: step}
            - {cancel: kid}
            - try: {actions: [{await: nap}]}
            - try: {actions: [{await: step}]}
            - try: {actions: [{await: kid}]}
            - signal: again
            - *last
      - expect: {notes: [began, began]}
      - *go
      - expect: {reason: suspended, open: [signal again]}
      - check:
          journal: [call kid withdrawn, signal go completed, sleep nap withdrawn, step endless withdrawn]
          children: [canceled]
      - request: [POST, "/tasks/${main}/signals/again", {value: 1}]
      - expect:
          state: completed
          result: [go, [canceled], [canceled], [canceled], 1, []]
          notes: [began, began, stopped, stopped, last]

  - name: a withdrawn child is canceled, and stays withdrawn in a replay
    steps:
      - submit:
          as: workflow
          actions:
            - start: {as: kid, action: {child: {name: kid, actions: [{note: began}, {wait: never}]}}}
            - *pause
            - {cancel: kid}
            - try: {actions: [{await: kid}]}
            - signal: again
      - expect: {notes: [began]}
      - *go
      - expect: {reason: suspended, open: [signal again], children: [canceled]}
      - request: [POST, "/tasks/${main}/signals/again", {value: 1}]
      - expect: {state: completed, result: [go, [canceled], 1], notes: [began, stopped]}

  - name: the value of a step that has noticed its cancel does not count
    steps:
      - submit:
          as: workflow
          actions:
            - start: {as: pay, action: {step: {name: pay, actions: [{note: began}, {try: {actions: [{wait: never}]}}]}}}
            - *pause
            - {cancel: pay}
            - try: {actions: [{await: pay}]}
      - expect: {notes: [began]}
      - *go
      - expect: {state: completed, result: [go, [canceled]], journal: {contains: step pay withdrawn}}

  - name: a canceled branch continues only when its entry has closed
    steps:
      - submit:
          as: workflow
          actions:
            - branch:
                as: branch
                actions:
                  - try:
                      actions:
                        - call:
                            - try:
                                actions: [{signal: never}]
                                catch: [{shield: [{step: {name: undo, actions: [{wait: end}]}}]}]
            - *pause
            - {cancel: branch}
            - await: branch
            - step: {name: after, actions: [{note: continued}]}
      - expect: {reason: suspended, children: [blocked]}
      - *go
      - expect: {reason: suspended, children: [running], journal: [signal go completed]}
      - check: {notes: []}
      - open: end
      - expect: {state: completed, notes: [continued]}

  - name: a cancel during a shield reaches the next call after it
    steps:
      - submit:
          as: workflow
          actions:
            - shield: [{step: {name: debit, actions: [{note: debit}, {wait: end}]}}, {call: [{note: credit}]}]
            - *last
      - expect: {notes: [debit]}
      - *cancel
      - allow_ms: 200
      - open: end
      - expect: {state: canceled, notes: [debit, credit], children: [completed]}

  - name: a total timeout does not reach a shield
    steps:
      - submit: {actions: [{shield: [*pause, *refund]}, {signal: never}], spec: {timeouts: {total_ms: 3000}}}
      - expect: {reason: suspended}
      - expect: {is_stopping: true}
      - *go
      - expect: {state: failed, reason: total_timeout, notes: [refund]}

  - name: a shield holds against a cancel from outside it, and the end waits for its child
    steps:
      - submit:
          as: workflow
          actions:
            - shield: [{start: {as: kid, action: {call: [{note: began}, {wait: end}, {note: ended}]}}}]
            - *first
            - {cancel: kid}
      - expect: {reason: suspended, notes: {contains: began}, journal: [step first completed]}
      - open: end
      - expect: {state: completed, children: [completed], notes: {contains: ended}}

  - name: an immediate cancel stops a shield, and says so
    steps:
      - submit: {as: workflow, actions: [{shield: [*endless]}]}
      - expect: {notes: [began]}
      - request: [POST, "/tasks/${main}/cancel", {is_immediate: true}]
      - expect: {state: canceled, notes: [began, stopped], message: {contains: endless}}

  - name: a workflow cannot swallow a cancel, but can clean up in a shield
    steps:
      - submit:
          as: workflow
          actions:
            - try: {actions: [*pause]}
            - try: {actions: [*first]}
            - shield: [*refund]
            - try: {actions: [{call: [{note: child}]}]}
            - value: swallowed
      - expect: {reason: suspended}
      - *cancel
      - expect: {state: canceled, notes: [refund], children: [], warnings: {contains: first}}

  - name: a restart does not undo a workflow's cancel
    steps:
      - submit: {as: workflow, actions: [{try: {actions: [*pause]}}, {restart: true}, {shield: [*last]}]}
      - expect: {reason: suspended}
      - *cancel
      - expect: {state: canceled, notes: []}

  - name: a bug in the cleanup parks a workflow, and the fix completes the cancel
    steps:
      - submit: {as: workflow, actions: [{try: {actions: [*pause], catch: [{throw: a typo}]}}]}
      - expect: {reason: suspended}
      - *cancel
      - expect: {parking: {contains: a typo}, is_stopping: true}
      - deploy: {actions: [{try: {actions: [*pause], catch: [{shield: [*refund]}]}}]}
      - expect: {state: canceled, notes: [refund]}

  - name: a signal that loses a race is not taken
    steps:
      - submit:
          actions:
            - start: {as: vote, action: {signal: vote}}
            - start: {as: nap, action: {sleep: {name: nap, ms: 1}}}
            - first: [vote, nap]
            - *pause
            - signal: vote
      - expect: {reason: suspended, open: {contains: signal go}}
      - request: [POST, "/tasks/${main}/signals/vote", {value: late}]
      - *go
      - expect: {state: completed, result: [nap, go, late]}

  - name: a signal that loses against a branch is not taken, and a losing branch continues
    steps:
      - submit:
          actions:
            - start: {as: vote, action: {signal: vote}}
            - branch: {as: fast, actions: [*first]}
            - branch: {as: slow, actions: [{signal: more}, *last]}
            - first: [vote, fast, slow]
            - *pause
            - signal: vote
            - await: slow
      - expect: {reason: suspended, open: {contains: signal go}}
      - request: [POST, "/tasks/${main}/signals/vote", {value: late}]
      - request: [POST, "/tasks/${main}/signals/more", {value: 1}]
      - expect: {notes: [first, last]}
      - *go
      - expect: {state: completed, result: [fast, go, late, [1, []]]}

  - name: a workflow's return cancels the step that lost a race, and awaits its forgotten child
    steps:
      - submit:
          as: workflow
          actions:
            - start: {as: kid, action: {child: {name: straggler, actions: [{wait: end}]}}}
            - start: {as: step, action: *endless}
            - start: {as: go, action: *pause}
            - first: [step, go]
      - expect: {notes: [began]}
      - *go
      - expect: {reason: suspended, open: [call straggler], journal: {contains: step endless withdrawn}}
      - open: end
      - expect: {state: completed, result: [go], notes: [began, stopped], children: [completed]}

  - name: a workflow's return awaits a forgotten step, with its retries and its failure
    steps:
      - submit:
          as: workflow
          actions:
            - start:
                as: forgotten
                action:
                  step:
                    name: mail
                    max_attempts: 2
                    actions: [{note: try}, {fail: {message: bounced, is_retryable: true}}]
      - expect: {state: failed, message: {contains: bounced}, notes: [try, try]}

  - name: a workflow's restart awaits a forgotten step
    steps:
      - submit: {as: workflow, actions: [{start: {as: forgotten, action: *first}}, {restart: true}, *last]}
      - expect: {state: completed, notes: [first, last]}

  - name: a workflow's restart runs the cleanup around it, which may suspend
    steps:
      - submit:
          as: workflow
          actions:
            - try: {actions: [*first, {restart: true}, *last], finally: [*refund, {shield: [*pause, *refund]}]}
            - note: unreachable
      - expect: {reason: suspended, journal: [step first completed, step refund completed]}
      - *go
      - expect: {state: completed, notes: [first, refund, refund, last], journal: [step last completed], warnings: ""}

  - name: a failure or a cancel in the cleanup replaces a workflow's restart
    steps:
      - submit:
          as: workflow
          task: failing
          actions:
            - try:
                actions: [{restart: true}, *last]
                finally: [{step: {name: release, actions: [{fail: {message: stuck}}]}}]
      - submit:
          as: workflow
          actions: [{try: {actions: [{restart: true}, *last], finally: [{sleep: {name: nap, ms: 3600000}}]}}]
      - expect: {reason: suspended}
      - *cancel
      - expect: {state: canceled}
      - expect: {task: failing, state: failed, message: {contains: stuck}, notes: []}

  - name: an error in an unawaited branch parks a workflow
    steps:
      - submit: {as: workflow, actions: [{branch: {as: stray, actions: [{throw: a stray error}]}}, *last]}
      - expect: {parking: {contains: a stray error}}
      - check: {exit_status: null}

  - name: a timer that is pending during a journal call parks a workflow
    steps:
      - submit: {as: workflow, actions: [*first, {branch: {as: busy, actions: [{timer: 3600000}]}}, *last]}
      - expect: {parking: {contains: timer}, notes: [first]}

  - name: a workflow's cleanup waits for the step that its cancel has interrupted
    steps:
      - submit:
          as: workflow
          actions:
            - try:
                actions: [{step: {name: pay, actions: [{note: began}, {linger: end}, {note: paid}]}}, *last]
                catch: [{shield: [*refund]}]
      - expect: {notes: [began]}
      - *cancel
      - expect: {notes: [began, stopped]}
      - open: end
      # C++ keeps the value of a step that has noticed its stop, and the other SDKs drop it.
      - expect:
          state: canceled
          notes: [began, stopped, paid, refund]
          journal:
            one_of:
              - [step last canceled, step pay completed, step refund completed]
              - [step pay canceled, step refund completed]

  - name: a step whose worker was lost does not run again after a cancel or withdrawal, but after a retry
    steps:
      - submit: {as: workflow, actions: [{try: {actions: [*endless], catch: [{shield: [*refund]}]}}]}
      - submit:
          as: workflow
          task: withdrawn
          actions: [{start: {as: step, action: *endless}}, *pause, {cancel: step}, {try: {actions: [{await: step}]}}]
      - expect: {notes: [began, began]}
      - submit: {as: workflow, task: retried, actions: [{step: {name: pay, actions: [{note_key: true}, {wait: end}]}}]}
      - expect: {step_keys: ["SEED1/0/pay#1"]}
      - worker: crash
      - *cancel
      - request: [POST, "/tasks/${withdrawn}/signals/go", {value: go}]
      - request: [POST, "/tasks/${retried}/cancel", {}]
      - worker: start
      - expect: {state: canceled, journal: [step endless canceled, step refund completed]}
      - expect: {task: withdrawn, state: completed, journal: [signal go completed, step endless withdrawn]}
      - expect: {task: retried, state: canceled, step_keys: ["SEED1/0/pay#1"], notes: {lacks: stopped}}
      - open: end
      - request: [POST, "/tasks/${retried}/retry", {}]
      - expect: {task: retried, state: completed, step_keys: ["SEED1/0/pay#1", "SEED1/0/pay#1"]}

  - name: a workflow that makes no journal call for a minute is parked
    long: true
    needs: [branches]
    timeout_s: 120
    steps:
      - submit: {actions: [*first, {wait: end}]}
      - expect: {parking: {contains: lock}}
      - open: end
      - expect: {state: completed, notes: {contains: first}}
