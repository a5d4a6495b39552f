# Recorded undo blocks, and outages that park a run instead of failing it.
x-suspended: &suspended {expect: {reason: suspended, open: [signal go]}}
x-go: &go {request: [POST, "/tasks/${main}/signals/go", {value: go}]}
x-cancel: &cancel {request: [POST, "/tasks/${main}/cancel", {}]}
x-actions:
  - &pause {signal: go}
  - &charge {step: {name: charge, actions: [{note: charge}]}}
  - &gated {step: {name: charge, actions: [{note: charge}, {wait: paid}, {note: paid}]}}
  - &ship {step: {name: ship, actions: [{note: ship}]}}
  - &refund {name: refund, actions: [{note: refund}]}
  - &declined {step: {name: ship, actions: [{fail: {message: declined}}]}}
  - &down {step: {name: ship, actions: [{throw: the courier is down}]}}
  - &outage {undo: {step: *refund, actions: [*charge, *down]}}
  - &paid {undo: {step: *refund, actions: [*charge, *pause]}}

scenarios:
  - name: a failure runs the undos in reverse order, also after a replay
    steps:
      - submit:
          as: workflow
          actions:
            - undo:
                step: *refund
                actions: [*charge, {undo: {step: {name: free, actions: [{note: free}]}, actions: [*pause, *declined]}}]
      - *suspended
      - *go
      - expect: {state: failed, message: {contains: declined}, notes: [charge, free, refund]}

  - name: a cancel runs the undos of open blocks only
    steps:
      - submit: {as: workflow, actions: [{undo: {step: {name: early, actions: [{note: early}]}, actions: []}}, *paid]}
      - *suspended
      - *cancel
      - expect: {state: canceled, notes: [charge, refund]}

  - name: a bug in an undo block parks the run, and undoes nothing
    steps:
      - submit: {as: workflow, actions: [{undo: {step: *refund, actions: [*charge, {throw: a typo}]}}]}
      - expect: {parking: {contains: a typo}}
      - deploy: {actions: [{undo: {step: *refund, actions: [*charge]}}]}
      - expect: {state: completed, notes: [charge]}

  - name: an undo waits until the block's child has cleaned up
    steps:
      - submit:
          as: workflow
          actions:
            - undo:
                step: *refund
                actions:
                  - start: {as: kid, action: {call: [{note: began}, {linger: end}, {note: ended}]}}
                  - *pause
                  - *declined
      - expect: {notes: [began]}
      - *go
      - expect: {notes: [began, stopped]}
      - open: end
      - expect: {state: failed, notes: [began, stopped, ended, refund]}

  - name: code that drops an open undo block fails its rehearsal, and parks the run
    steps:
      - submit: {as: workflow, actions: [*paid]}
      - *suspended
      - rehearse: []
      - deploy: {actions: [*charge, *pause]}
      - rehearse: [main]
      - *go
      - expect: {parking: {contains: refund}}
      - deploy: {actions: [*paid]}
      - expect: {state: completed, notes: [charge]}

  - name: a step with other arguments fails its rehearsal, and parks the run
    steps:
      - submit: {as: workflow, actions: [{step: {name: pay, argument: {to: ada}, actions: []}}, *pause]}
      - *suspended
      - deploy: {actions: [{step: {name: pay, argument: {to: bob}, actions: [{note: bob}]}}, *pause]}
      - rehearse: [main]
      - *go
      - expect: {parking: {contains: pay}, notes: []}

  - name: a rehearsal accepts a guard, and resolves the markers of a plan's step
    needs: [functions]
    steps:
      - submit:
          as: workflow
          after: {first: {actions: [{value: 1}]}}
          actions: [{call: [{value: {hive_result_of: first}}]}, *pause]
      - submit: {as: workflow, task: guarded, actions: [*charge, *pause]}
      - *suspended
      - expect: {task: guarded, reason: suspended}
      - deploy: {task: guarded, actions: [{changed: {name: early, then: [*declined]}}, *charge, *pause]}
      - rehearse: []
      - check: {task: guarded, journal: [step charge completed]}

  - name: an outage parks a run instead of undoing it, and the step keeps trying
    steps:
      - submit: {as: workflow, actions: [*outage], spec: {retry: {backoff_initial_ms: 2, backoff_max_ms: 3000}}}
      - expect: {parking: {contains: the courier is down}, notes: [charge]}
      - deploy: {actions: [{undo: {step: *refund, actions: [*charge, {step: {name: ship, actions: [{value: 1}]}}]}}]}
      - expect: {state: completed, result: [[[], [1]]], notes: [charge]}

  - name: an operator gives a step that waits for its next try its result
    steps:
      - submit: {as: workflow, actions: [*outage]}
      - expect: {state: {one_of: [scheduled, blocked]}, open: [step ship]}
      - request: [POST, "/tasks/${main}/resolve", {step: ship, result: [by hand]}]
      - expect: {state: completed, result: [[[], [by hand]]], notes: [charge]}

  - name: an operator fails a step that waits for its next try, which runs the undo
    steps:
      - submit: {as: workflow, actions: [*outage]}
      - expect: {state: {one_of: [scheduled, blocked]}, open: [step ship]}
      - request: [POST, "/tasks/${main}/resolve", {step: ship, fail: no courier}]
      - expect: {state: failed, message: {contains: no courier}, notes: [charge, refund]}

  - name: a step with one try does not run again after a crash
    steps:
      - submit: {as: workflow, actions: [{step: {name: wire, max_attempts: 1, actions: [{note: wire}, {wait: end}]}}]}
      - expect: {notes: [wire]}
      - worker: crash
      - worker: start
      - expect: {state: failed, journal: [step wire failed], notes: [wire]}

  # A worker may hold the end of `charge` for its next report. Each of these faults falls between the two.
  - name: a signal during a step changes neither the steps that run nor the result
    steps:
      - submit: {as: workflow, actions: [*gated, *ship, *pause]}
      - expect: {notes: [charge]}
      - *go
      - open: paid
      - expect: {state: completed, result: [[], [], go], notes: [charge, paid, ship], failures: 0}

  - name: a cancel after a step's end runs its undo, and no further step
    steps:
      - submit: {as: workflow, actions: [{undo: {step: *refund, actions: [*gated, *ship]}}]}
      - expect: {notes: [charge]}
      - link: {stall: both}
      - open: paid
      - expect: {notes: [charge, paid]}
      - *cancel
      - link: restore
      - expect: {state: canceled, notes: [charge, paid, refund]}

  - name: the next step does not begin before a step's end is stored, which a crash then repeats
    steps:
      - submit: {as: workflow, actions: [*gated, *ship]}
      - expect: {notes: [charge]}
      - link: {stall: up}
      - open: paid
      - expect: {notes: [charge, paid]}
      - allow_ms: 100
      - worker: crash
      - link: cut
      - link: restore
      - worker: start
      - expect: {state: completed, notes: [charge, paid, charge, paid, ship]}

  - name: a step's end and the next report can be sent twice
    steps:
      - submit: {as: workflow, actions: [*gated, *ship]}
      - expect: {notes: [charge]}
      - lose_response: {open: paid, until: {journal: [step charge completed]}}
      - expect: {state: completed, attempt: 1, notes: [charge, paid, ship]}

  - name: old code does not make a call that a guard has left out
    steps:
      - submit: {as: workflow, actions: &waived [{changed: {name: waived, else: [*charge]}}, *pause, *ship]}
      - *suspended
      - submit: {as: workflow, task: parent, actions: [{changed: {name: waived}}, *pause]}
      - expect: {task: parent, reason: suspended, open: [signal go]}
      - deploy: {actions: [*charge, *pause, *ship]}
      - deploy: {task: parent, actions: [{call: [{note: charge}]}, *pause]}
      - *go
      - request: [POST, "/tasks/${parent}/signals/go", {value: go}]
      - expect: {task: parent, parking: {contains: waived}, children: []}
      - expect: {parking: {contains: waived}, notes: []}
      - deploy: {actions: *waived}
      - expect: {state: completed, notes: [ship]}

  - name: a deleted guard does not stop the undos of a cancel
    steps:
      - submit:
          as: workflow
          actions: [{undo: {step: *refund, actions: [*charge, {changed: {name: waived}}, *pause]}}]
      - *suspended
      - deploy: {actions: [*paid]}
      - *cancel
      - expect: {state: canceled, notes: [charge, refund], warnings: ""}

  - name: a deleted guard does not stop the next try of a step
    steps:
      - submit:
          as: workflow
          actions: [{changed: {name: waived}}, *down]
          spec: {retry: {backoff_initial_ms: 2, backoff_max_ms: 3000}}
      - expect: {parking: {contains: the courier is down}, attempt: {above: 1}}
      - deploy: {actions: [*ship]}
      - expect: {state: completed, notes: [ship], warnings: {lacks: waived}}

  - name: a deleted guard does not stop the calls that follow an inserted one
    steps:
      - submit: {as: workflow, actions: [{changed: {name: waived}}, *pause]}
      - *suspended
      - deploy: {actions: [{changed: {name: waived}}, &slow {call: [{wait: paid}]}, *ship, *pause]}
      - *go
      - expect: {reason: suspended, children: [running]}
      - deploy: {actions: [*slow, *ship, *pause]}
      - open: paid
      - expect: {state: completed, notes: [ship], warnings: ""}

  - name: a cancel reaches the undos of old code, without the call that a guard has left out
    steps:
      - submit: {as: workflow, actions: [{undo: {step: *refund, actions: [{changed: {name: waived}}, *pause]}}]}
      - *suspended
      - deploy: {actions: [*paid]}
      - *cancel
      - expect: {state: canceled, notes: [refund]}

  - name: a rehearsal finds a call that a guard has left out, also after the node's restart
    steps:
      - submit: {as: workflow, actions: *waived}
      - *suspended
      - node: kill
      - node: start
      - deploy: {actions: [*pause, *ship]}
      - rehearse: []
      - deploy: {actions: [*charge, *pause, *ship]}
      - rehearse: [main]
      - *go
      - expect: {parking: {contains: waived}, notes: []}
