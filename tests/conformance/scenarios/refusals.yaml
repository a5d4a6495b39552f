# A real node refuses a report. Where a correct worker would never send such a report, the link alters it on its way.
setup: {node: {tasks.payload_bytes_max: 32768, http.body_bytes_max: 1048576}}
x-works: &works
  - submit: {task: next, actions: [{value: 1}]}
  - expect: {task: next, state: completed, attempt: 1, result: [1]}
# The task ends while the link stalls, and the worker learns only from the refusal that the task is no longer its own.
x-late-result: &late_result
  - submit: {actions: [{note: began}, {wait: go}, {note: ended}, {value: late}]}
  - expect: {state: running, notes: [began]}
  - link: {stall: both}
  - open: go
  - expect: {notes: [began, ended]}
x-all-slots-work: &all_slots_work
  - submit: {task: a, actions: [{wait: done}]}
  - submit: {task: b, actions: [{wait: done}]}
  - submit: {task: c, actions: [{wait: done}]}
  - submit: {task: d, actions: [{wait: done}]}
  - expect: {task: a, state: running}
  - expect: {task: b, state: running}
  - expect: {task: c, state: running}
  - expect: {task: d, state: running}
  - open: done
  - expect: {task: a, state: completed}
  - expect: {task: b, state: completed}
  - expect: {task: c, state: completed}
  - expect: {task: d, state: completed}

scenarios:
  - name: a result that is too large fails the task for good
    steps:
      - submit: {actions: [{repeat: {text: x, times: 40000}}]}
      - expect: {state: failed, attempt: 1, message: {contains: longer than 32768 bytes}}
      - *works

  - name: a result that no request can hold fails the task for good
    steps:
      - submit: {actions: [{repeat: {text: x, times: 3000000}}]}
      - expect: {state: failed, attempt: 1}
      - *works

  - name: a failure whose result is too large keeps its retry
    needs: [failure_results]
    steps:
      - submit: {actions: [{repeat: {text: x, times: 40000}}, {fail: {message: broke, is_retryable: true}}]}
      - expect: {state: scheduled, failures: 1, result: null}

  - name: a refused output fails the attempt, which is retried
    steps:
      - link: {alter_file: "${id}"}
      - submit: {actions: [{write: {path: out, text: "${id}"}}], spec: {outputs: [{name: out, path: out}]}}
      - expect: {state: scheduled, failures: 1, message: {contains: the node rejected the result}}
      - link: restore
      - request: [POST, "/tasks/${main}/move", {delay_ms: 0}]
      - expect: {state: completed, attempt: 2, outputs: {out: "${id}"}}

  - name: a refused file in a result fails the attempt, which is retried
    steps:
      - link: {alter_file: "${id}"}
      - submit: {actions: [{upload: "${id}"}]}
      - expect: {state: scheduled, failures: 1, message: {contains: the node rejected the result}}
      - link: restore
      - request: [POST, "/tasks/${main}/move", {delay_ms: 0}]
      - expect: {state: completed, attempt: 2, result: [{file: "${id}"}]}

  - name: a failure is reported without its refused output
    steps:
      - link: {alter_file: "${id}"}
      - submit:
          actions: [{write: {path: out, text: "${id}"}}, {fail: {message: broke, is_retryable: true}}]
          spec: {outputs: [{name: out, path: out, is_always: true}]}
      - expect: {state: scheduled, failures: 1, message: {contains: broke}, outputs: {}}

  - name: a refused retry delay costs only that delay
    needs: [retry_hints]
    steps:
      - link: {alter_number: [2000000000, 3000000000]}
      - submit: {actions: [{fail: {message: throttled, is_retryable: true, retry_after_ms: 2000000000}}]}
      - expect: {state: scheduled, message: throttled, retry_delay_ms: 86400000}
      - submit: {task: next, actions: [{fail: {message: throttled, is_retryable: true, retry_after_ms: 3600000}}]}
      - expect: {task: next, state: scheduled}
      - check: {task: next, retry_delay_ms: 3600000}

  - name: a refused hold costs only that hold
    needs: [retry_hints]
    steps:
      - link: {alter_number: [3000000, 4000000]}
      - submit:
          actions: [{fail: {message: throttled, is_retryable: true, hold_limits_ms: 3000000, retry_after_ms: 3600000}}]
      - expect: {state: scheduled, message: throttled, retry_delay_ms: 3600000}

  - name: refused progress is dropped
    steps:
      - link: {alter_number: [1000000, 2000000]}
      - submit: {actions: [{progress: {ppm: 1000000, message: all}}, {wait: go}]}
      - expect: {state: running, link: {contains: altered}}
      - open: go
      - expect: {state: completed, attempt: 1, reports: [started, completed]}

  - name: a step whose value is too large is recorded as failed
    steps:
      - submit: {actions: [{step: {name: big, actions: [{note: ran}, {repeat: {text: x, times: 40000}}]}}]}
      - expect: {state: failed, attempt: 1, journal: [step big failed], notes: [ran]}

  - name: a refused sleep fails the task for good
    steps:
      - link: {alter_number: [300000000000, 900000000000]}
      - submit: {actions: [{sleep: {name: nap, ms: 300000000000}}]}
      - expect: {state: failed, attempt: 1, link: {contains: altered}}

  - name: a restart whose payload is too large fails the task for good
    steps:
      - submit: {actions: [{repeat: {text: x, times: 40000}}, {restart: true}]}
      - expect: {state: failed, attempt: 1}

  - name: the result of an attempt that has been replaced is dropped
    steps:
      - *late_result
      - request: [PATCH, "/tasks/${main}", {state: queued, force: true}]
      - link: restore
      - expect: {state: completed, attempt: 2, notes: [began, ended, began, ended]}
      - *all_slots_work

  - name: the result of a task that was purged is dropped
    steps:
      - *late_result
      - request: [PATCH, "/tasks/${main}", {state: failed, force: true}]
      - request: [DELETE, "/tasks/${main}"]
      - link: restore
      - *all_slots_work

  - name: a function stops when its step is refused as stale
    steps:
      - submit:
          actions:
            - step: {name: one, actions: [{note: began}, {wait: go}, {note: ended}]}
            - step: {name: two, actions: [{note: went on}]}
      - expect: {state: running, notes: [began]}
      - link: {stall: both}
      - open: go
      - expect: {notes: [began, ended]}
      - request: [PATCH, "/tasks/${main}", {state: failed, force: true}]
      - link: restore
      - *all_slots_work
      - check: {state: failed, journal: [], notes: [began, ended]}
