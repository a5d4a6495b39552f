# A job that outlives its timeout or cancel delays other jobs only briefly, and repeats none of them.
setup: {node: &node {tasks.cancel_grace_ms: 100, workers.grace_ms: 10000}, worker: {slots: 1}}
x-two-slots: &two_slots {node: *node, worker: {slots: 2}}
x-cancel: &cancel
  - expect: {notes: {contains: began}}
  - request: [POST, "/tasks/${main}/cancel", {is_immediate: true}]
x-next-runs: &next_runs
  - submit: {task: next, actions: [{value: 1}]}
  - expect: {task: next, state: completed, failures: 0, result: [1]}
x-ignoring: &ignoring [{note: began}, {linger: end}]
x-blocking: &blocking [{note: began}, {block: end}]

scenarios:
  - name: a task that ignores its cancel gives its slot back
    needs: [hung_handlers]
    steps:
      - submit: {actions: *ignoring}
      - *cancel
      - *next_runs
      - check: {state: canceled, hung: [main], workers: [active]}
      - open: end
      - expect: {hung: []}

  - name: a step that ignores the cancel of its workflow gives the slot back
    needs: [hung_handlers]
    steps:
      - submit: {as: workflow, actions: [{step: {name: work, actions: *ignoring}}]}
      - *cancel
      - *next_runs
      - expect: {state: canceled, hung: {contains: main}, workers: [active]}
      - open: end
      - expect: {hung: []}

  - name: a step that ignores the cancel of its workflow is given up long before the undo period ends
    needs: [hung_handlers]
    steps:
      - submit:
          as: workflow
          actions:
            - try:
                actions: [{step: {name: work, actions: *ignoring}}]
                catch: [{shield: [{step: {name: clean, actions: [{note: cleaned}]}}]}]
      - expect: {notes: [began]}
      - request: [POST, "/tasks/${main}/cancel", {grace_ms: 3600000}]
      - *next_runs
      - expect: {state: canceled, notes: [began, stopped, cleaned], hung: [main work], workers: [active]}
      - open: end
      - expect: {hung: []}

  - name: a task that ignores its timeout gives its slot back
    needs: [hung_handlers]
    steps:
      - submit: {task: first, actions: []}
      - expect: {task: first, state: completed}
      - submit: {actions: *ignoring, spec: {timeouts: {run_ms: 3000}, retry: {max_attempts: 1}}}
      - expect: {notes: {contains: began}}
      - *next_runs
      - check: {state: failed, reason: run_timeout, hung: [main], workers: [active]}
      - open: end
      - expect: {hung: []}

  - name: a step that ignores its timeout is named, and holds no slot
    needs: [hung_handlers]
    timeout_s: 100  # the try has a minute to succeed
    steps:
      - submit:
          as: workflow
          actions: [{try: {actions: [{step: {name: work, timeout_ms: 1500, max_attempts: 1, actions: *ignoring}}]}}]
      - expect: {state: completed, result: [[timed out]], notes: [began, stopped], hung: [main work]}
      - *next_runs
      - open: end
      - expect: {hung: []}

  - name: a hung handler does not keep an idle worker from exiting
    needs: [hung_handlers, drain]
    steps:
      - submit: {actions: *ignoring}
      - *cancel
      - expect: {hung: [main]}
      - worker: SIGTERM
      - expect: {exit_status: 0, workers: []}

  - name: at the bound, the worker pauses until a running step has finished, and exits
    needs: [hung_handlers]
    setup: {node: *node, worker: {slots: 4}}
    steps:
      - submit: {as: workflow, actions: [{step: {name: work, actions: [{note: innocent}, {wait: go}, {value: 1}]}}]}
      - expect: {notes: [innocent]}
      - submit: {task: a, actions: &marked [{note: hung}, {linger: end}]}
      - submit: {task: b, actions: *marked}
      - submit: {task: c, actions: *marked}
      - expect: {notes: [innocent, hung, hung, hung]}
      - request: [POST, "/tasks/${a}/cancel", {}]
      - request: [POST, "/tasks/${b}/cancel", {}]
      - request: [POST, "/tasks/${c}/cancel", {}]
      - submit: {task: d, actions: [{note: began}, {linger: end}]}
      - expect: {notes: {contains: began}}
      - request: [POST, "/tasks/${d}/cancel", {}]
      - expect: {blocked: [true], workers: [active]}
      - open: go
      - expect: {exit_status: 75}
      - check: {journal: [step work completed], failures: 0}
      - worker: start
      - expect: {state: completed, result: [[1]]}

  - name: a silent task that outlasts the drain lifts the pause and runs once, and then the worker exits
    needs: [hung_handlers]
    setup: {node: *node, worker: {slots: 4, drain_timeout_ms: 1}}
    steps:
      - submit: {actions: [{note: silent}, {wait: go}, {value: 1}]}
      - expect: {notes: [silent]}
      - submit: {task: a, actions: *marked}
      - submit: {task: b, actions: *marked}
      - submit: {task: c, actions: *marked}
      - expect: {notes: [silent, hung, hung, hung]}
      - request: [POST, "/tasks/${a}/cancel", {}]
      - request: [POST, "/tasks/${b}/cancel", {}]
      - request: [POST, "/tasks/${c}/cancel", {}]
      - submit: {task: d, actions: *ignoring}
      - expect: {notes: {contains: began}}
      - request: [POST, "/tasks/${d}/cancel", {}]
      - expect: {hung: [a, b, c, d]}
      - *next_runs
      - allow_ms: 1000
      - check: {state: running, attempt: 1, workers: [active]}
      - open: go
      - expect: {exit_status: 75}
      - check: {state: completed, attempt: 1, result: [1]}

  - name: a blocked event loop keeps no task that it has not started
    needs: [hung_handlers, branches]
    setup: {node: *node, worker: {slots: 4}}
    steps:
      - submit: {actions: *blocking}
      - expect: {notes: [began]}
      - submit: {task: first, actions: [{note: ran}]}
      - submit: {task: second, actions: [{note: ran}]}
      - expect: {blocked: [true]}
      - worker: start
      - expect: {task: first, state: completed, failures: 0}
      - expect: {task: second, state: completed, failures: 0}
      - open: end
      - expect: {state: completed, attempt: 1, blocked: [false, false]}
      - allow_ms: 300
      - check: {notes: [began, ran, ran]}

  - name: a computation without a timeout may block the event loop beside a hung task
    needs: [hung_handlers, branches]
    setup: *two_slots
    steps:
      - submit: {actions: *ignoring}
      - expect: {notes: [began]}
      - submit: {task: long, actions: [{note: computes}, {block: done}, {value: 1}]}
      - expect: {notes: [began, computes]}
      - *cancel
      - expect: {state: canceled, blocked: [true]}
      - allow_ms: 4000
      - open: done
      - expect: {task: long, state: completed, attempt: 1, result: [1], workers: [active]}
      - open: end
      - expect: {hung: []}

  - name: a hung task that blocks the event loop ends the process
    needs: [hung_handlers, branches]
    setup: *two_slots
    steps:
      - submit: {task: innocent, actions: [{note: waits}, {wait: go}]}
      - expect: {notes: [waits]}
      - submit: {actions: *blocking}
      - *cancel
      - expect: {exit_status: 75}
      - check: {state: canceled, workers: []}
      - worker: start
      - open: go
      - expect: {task: innocent, state: completed, failures: 0}

  - name: the retries of a task that has blocked its process repeat no other task
    needs: [hung_handlers, branches]
    setup: *two_slots
    steps:
      - submit: {task: innocent, actions: [{note: waits}, {wait: go}]}
      - expect: {notes: [waits]}
      - submit:
          actions: [{timer: 100}, {note: blocks}, {block: end}]
          spec: {priority: 1, timeouts: {run_ms: 3000}, retry: {max_attempts: 3, backoff_initial_ms: 1}}
      - &replace_worker
        - expect: {exit_status: 75}
        - worker: start
      - *replace_worker
      - *replace_worker
      - open: go
      - expect: {task: innocent, state: completed, failures: 0}
      - check: {state: failed, notes: [waits, blocks, blocks, blocks, waits]}

  - name: a step that blocks the event loop beyond its timeout ends the process
    needs: [hung_handlers, branches]
    setup: *two_slots
    steps:
      - submit: {as: workflow, actions: [{step: {name: work, timeout_ms: 1500, max_attempts: 1, actions: *blocking}}]}
      - expect: {exit_status: 75}
      - expect: {workers: []}
      - check: {notes: [began]}
