# How calls find their entries, step keys, and code that changes while a run waits.
x-suspended: &suspended {expect: {reason: suspended, open: [signal go]}}
x-go: &go {request: [POST, "/tasks/${main}/signals/go", {value: go}]}
x-actions:
  - &pause {signal: go}
  - &ada {call: [{note: ada}, {value: ada}]}
  - &bob {call: [{note: bob}, {value: bob}]}
  - &tax {call: [{note: tax}, {value: tax}]}
  - &old {step: {name: old, actions: [{note: old}]}}
  - &new {step: {name: new, actions: [{note: new}]}}
  - &last {step: {name: last, actions: [{note: last}]}}
  - &key {step: {name: pay, actions: [{note_key: true}]}}
  - &paying {step: {name: pay, actions: [{note_key: true}, {wait: end}]}}
  - &declined {step: {name: pay, actions: [{fail: {message: declined}}]}}
  - &guard {changed: {name: guard, then: [*new], else: [*old]}}

scenarios:
  - name: a digest ignores the order of keys, and tells equal calls apart
    steps:
      - submit: {as: workflow, actions: [{call: [{value: {a: 1, b: 2}}]}, *ada, *ada, *pause]}
      - *suspended
      - deploy: {actions: [*ada, {call: [{value: {b: 2, a: 1}}]}, *ada, *pause, *ada]}
      - *go
      - expect:
          state: completed
          result: [[ada], [{a: 1, b: 2}], [ada], go, [ada]]
          notes: [ada, ada, ada]
          warnings: ""

  - name: a digest covers neither a step's code nor its options
    steps:
      - submit: {as: workflow, actions: [*old, *pause]}
      - *suspended
      - deploy: {actions: [{step: {name: old, max_attempts: 7, timeout_ms: 60000, actions: [{note: new}]}}, *pause]}
      - *go
      - expect: {state: completed, notes: [old], warnings: ""}

  - name: steps of one name are told apart by their arguments
    steps:
      - submit:
          as: workflow
          actions:
            - &pay_ada {step: {name: pay, argument: {to: ada}, actions: [{note: ada}, {value: ada}]}}
            - &pay_bob {step: {name: pay, argument: {to: bob}, actions: [{note: bob}, {value: bob}]}}
            - *pause
      - *suspended
      - deploy: {actions: [*pay_bob, *pay_ada, *pause]}
      - *go
      - expect: {state: completed, result: [[bob], [ada], go], notes: [ada, bob], warnings: ""}

  - name: reordered calls get their own results
    steps:
      - submit: {as: workflow, actions: [*ada, *bob, *pause]}
      - *suspended
      - deploy: {actions: [*bob, *ada, *tax, *pause]}
      - *go
      - expect: {state: completed, result: [[bob], [ada], [tax], go], notes: [ada, bob, tax]}

  - name: a call that is added beside a recorded one is new work
    steps:
      - submit: {actions: [*ada, *pause]}
      - *suspended
      - deploy:
          actions: [{start: {as: t, action: *tax}}, {start: {as: a, action: *ada}}, {await: t}, {await: a}, *pause]
      - *go
      - expect: {state: completed, result: [[tax], [ada], go], notes: [ada, tax]}

  - name: an ambiguous match parks even a workflow that accepts changed arguments
    steps:
      - submit: {as: lenient, actions: [*ada, *bob, *pause]}
      - *suspended
      - deploy: {actions: [*bob, *tax, *pause]}
      - *go
      - expect: {parking: {contains: "${type}"}, notes: [ada, bob]}

  - name: a workflow that accepts a changed argument runs nothing, and logs a warning
    steps:
      - submit: {as: lenient, actions: [*ada, *pause]}
      - *suspended
      - deploy: {actions: [*bob, *pause]}
      - *go
      - expect: {state: completed, result: [[ada], go], notes: [ada], warnings: {contains: "${type}"}}

  - name: swapped results park even a workflow that accepts changed arguments
    steps:
      - submit: {as: lenient, actions: [*ada, *pause]}
      - *suspended
      - deploy: {actions: [*tax, *ada, *pause]}
      - *go
      - expect: {parking: {contains: "${type}"}, notes: [ada], children: [completed]}

  - name: step keys differ between steps, children, generations and reruns
    steps:
      - submit: {actions: [*key, *key, {call: [*key]}, {restart: true}, *key]}
      - expect:
          state: completed
          step_keys: ["SEED1/0/pay#1", "SEED1/0/pay#2", "SEED2/0/pay#1", "SEED1/1/pay#1"]
      - request: [POST, "/tasks/${main}/rerun", {}]
      - expect: {step_keys: {contains: "SEED3/0/pay#1"}}

  - name: a workflow opens a step before its body runs
    steps:
      - submit: {as: workflow, actions: [*paying]}
      - expect: {step_keys: ["SEED1/0/pay#1"]}
      - check: {open: [step pay]}
      - open: end
      - expect: {state: completed, journal: [step pay completed]}

  - name: a guard is false behind a suspension, and true beyond it
    steps:
      - submit: {as: workflow, actions: [{signal: first}, *pause]}
      - request: [POST, "/tasks/${main}/signals/first", {value: 1}]
      - *suspended
      - deploy:
          actions:
            - signal: first
            - changed: {name: behind, then: [{value: new}], else: [{value: old}]}
            - *pause
            - changed: {name: beyond, then: [{value: new}], else: [{value: old}]}
      - *go
      - expect:
          state: completed
          result: [1, [old], go, [new]]
          flags: [step behind inserted, step behind marker, step beyond marker]

  - name: a guard keeps its answer after a suspension
    steps:
      - submit: {as: workflow, actions: [{changed: {name: guard, then: [*pause, *new], else: [*old]}}]}
      - expect: {reason: suspended, journal: [step guard completed]}
      - *go
      - expect: {state: completed, notes: [new]}

  - name: new work does not take the entry that a guard in another branch is about to ask for
    steps:
      - submit:
          as: workflow
          actions:
            - branch: {as: a, actions: [*ada]}
            - &later {branch: {as: b, actions: [*pause, *bob]}}
            - await: a
            - await: b
      - expect: {reason: suspended, open: [signal go], children: [completed]}
      - deploy:
          actions:
            - branch: {as: a, actions: [{changed: {name: guard, then: [*tax], else: [*ada]}}]}
            - *later
            - await: a
            - await: b
      - *go
      - expect: {state: completed, result: [[[[ada]]], [go, [bob]]], notes: [ada, bob]}

  - name: false guards do not let a later signal overtake their branch, in any replay
    steps:
      - submit:
          as: workflow
          actions:
            - branch: {as: work, actions: [*old, *last]}
            - &listener {branch: {as: listener, actions: [{signal: amend}]}}
            - &race {first: [listener, work]}
            - *pause
      - expect: {reason: suspended, notes: [old, last], open: [signal amend, signal go]}
      - request: [POST, "/tasks/${main}/signals/amend", {value: 1}]
      - *suspended
      - deploy:
          actions:
            - branch: {as: work, actions: [*guard, {changed: {name: second, else: [*last]}}]}
            - *listener
            - *race
            - *pause
            - signal: end
      - *go
      - expect: {reason: suspended, open: [signal end]}
      - request: [POST, "/tasks/${main}/signals/end", {value: end}]
      - expect: {state: completed, result: [work, go, end], notes: [old, last], warnings: {contains: amend may be lost}}

  - name: a guard that was true can be deleted
    steps:
      - submit: {as: workflow, actions: [*guard, *pause]}
      - *suspended
      - deploy: {actions: [*new, *pause, *last]}
      - *go
      - expect: {state: completed, notes: [new, last], warnings: ""}

  - name: a workflow is parked before it starts new work, and restoring the code frees it
    steps:
      - submit: {as: workflow, actions: [*guard, *pause]}
      - *suspended
      - deploy: {actions: [*old, *pause]}
      - *go
      - expect: {parking: {contains: guard}, notes: [new], failures: 0}
      - deploy: {actions: [*guard, *pause]}
      - expect: {state: completed, notes: [new], failures: 0, parking: null}

  - name: a changed argument parks a workflow
    steps:
      - submit: {as: workflow, actions: [*ada, *pause, *last]}
      - *suspended
      - deploy: {actions: [*bob, *pause, *last]}
      - *go
      - expect: {parking: {contains: "${type}"}, notes: [ada]}

  - name: a workflow that returns or restarts with an unasked entry is parked
    steps:
      - submit: {as: workflow, actions: [*last, *pause]}
      - *suspended
      - submit: {as: workflow, task: again, actions: [*last, *pause]}
      - expect: {task: again, reason: suspended, open: [signal go]}
      - deploy: {actions: [*pause]}
      - deploy: {task: again, actions: [*pause, {restart: true}]}
      - *go
      - request: [POST, "/tasks/${again}/signals/go", {value: go}]
      - expect: {parking: {contains: last}}
      - expect: {task: again, parking: {contains: last}}

  - name: a workflow that fails for good with an unasked entry is parked
    steps:
      - submit: {as: workflow, actions: [*last, *pause]}
      - *suspended
      - deploy: {actions: [{fail: {message: a new check}}]}
      - *go
      - expect: {parking: {contains: last}}

  - name: a workflow whose changed code no longer catches a failed entry is parked
    steps:
      - submit: {as: workflow, actions: &catching [{try: {actions: [*declined], catch: [*last, *pause]}}]}
      - submit:
          as: workflow
          task: parent
          actions: [{try: {actions: [&refused {call: [{fail: {message: refused}}]}], catch: [*last, *pause]}}]
      - *suspended
      - expect: {task: parent, reason: suspended, open: [signal go]}
      - deploy: {actions: [*declined]}
      - deploy: {task: parent, actions: [*refused]}
      - *go
      - request: [POST, "/tasks/${parent}/signals/go", {value: go}]
      - expect: {parking: {contains: last}}
      - expect: {task: parent, parking: {contains: last}}
      - deploy: {actions: *catching}
      - expect: {state: completed, notes: [last, last]}

  - name: an unchanged workflow fails by a failed entry, although other branches have later entries
    steps:
      - submit:
          as: workflow
          actions:
            - branch: {as: a, actions: [*old, {signal: never}, *new]}
            - branch: {as: b, actions: [{shield: [{signal: more}, *last, *pause]}]}
            - signal: pay
            - *declined
      - expect: {reason: suspended, notes: [old]}
      - request: [POST, "/tasks/${main}/signals/pay", {value: 1}]
      - expect: {reason: suspended, journal: {contains: step pay failed}}
      - request: [POST, "/tasks/${main}/signals/more", {value: 1}]
      - expect: {reason: suspended, notes: [old, last]}
      - *go
      - expect: {state: failed, message: {contains: declined}, notes: [old, last], parking: null}

  - name: after a crash, a step keeps its key, and old code does not take the other branch
    steps:
      - submit: {task: keyed, actions: [*paying]}
      - expect: {step_keys: ["SEED1/0/pay#1"]}
      - submit:
          as: workflow
          actions: [{changed: {name: guard, then: [{step: {name: new, actions: [{note: new}, {wait: end}]}}]}}]
      - expect: {notes: {contains: new}}
      - worker: crash
      - deploy: {actions: [*old]}
      - open: end
      - worker: start
      - expect: {parking: {contains: guard}, notes: {lacks: old}}
      - expect: {task: keyed, state: completed, step_keys: ["SEED1/0/pay#1", "SEED1/0/pay#1"]}

  - name: a change to a step whose worker was lost parks a workflow, unless it is guarded
    steps:
      - submit: {as: workflow, actions: [*last, *paying]}
      - expect: {step_keys: ["SEED1/0/pay#1"]}
      - submit: {as: workflow, task: renamed, actions: [*paying]}
      - expect: {step_keys: ["SEED1/0/pay#1", "SEED2/0/pay#1"]}
      - worker: crash
      - deploy:
          actions:
            - *last
            - changed: {name: tax, then: [{step: {name: pay, actions: [{note: tax}]}}], else: [*paying]}
            - *guard
      - deploy: {task: renamed, actions: [{step: {name: charge, actions: [{note: charge}]}}]}
      - open: end
      - worker: start
      - expect: {task: renamed, parking: {contains: pay}, open: [step pay], notes: {lacks: charge}}
      - expect:
          state: completed
          notes: {contains: new, lacks: tax}
          step_keys: ["SEED1/0/pay#1", "SEED2/0/pay#1", "SEED1/0/pay#1"]
          flags: [step guard marker, step tax inserted, step tax marker]

  - name: a new step does not take the key of a step of the same name whose worker was lost
    steps:
      - submit:
          as: workflow
          actions: [&paying_bob {step: {name: pay, argument: {to: bob}, actions: [{note: bob}, {wait: end}]}}]
      - expect: {notes: [bob]}
      - worker: crash
      - deploy: {actions: [*pay_ada, *paying_bob]}
      - worker: start
      - expect: {parking: {contains: pay}, notes: [bob]}

  - name: a workflow whose attempt is lost before a guard takes the new branch
    steps:
      - submit: {as: workflow, actions: [*last, {note: began}, {block: end}, *guard]}
      - expect: {notes: [last, began]}
      - worker: crash
      - open: end
      - worker: start
      - expect: {state: completed, notes: {contains: new, lacks: old}, flags: [step guard marker]}
