# Results, failures, logs, progress and stopping.
x-long-task: &long_task
  - submit: {actions: [{note: began}, {wait: never}]}
  - expect: {state: running, notes: [began]}

scenarios:
  - name: a task completes with its result
    steps:
      - submit: {actions: [{note: ran}, {value: {list: [1, -0.5, true, null], text: "naïve 🐝\u2028\"\\"}}]}
      - expect:
          state: completed
          attempt: 1
          result: [{list: [1, -0.5, true, null], text: "naïve 🐝\u2028\"\\"}]
          reports: [started, completed]
          notes: [ran]

  - name: a retryable failure is retried
    steps:
      - submit:
          actions: [{note: ran}, {fail: {message: not today, is_retryable: true}}]
          spec: {retry: {max_attempts: 2, backoff_initial_ms: 1}}
      - expect:
          state: failed
          attempt: 2
          message: {contains: not today}
          reports: [started, retry_scheduled, started, failed]
          notes: [ran, ran]

  - name: a final failure is not retried
    steps:
      - submit: {actions: [{fail: {message: bad input}}]}
      - expect: {state: failed, attempt: 1, message: {contains: bad input}}

  - name: a failure keeps its partial result
    needs: [failure_results]
    steps:
      - submit: {actions: [{value: half}, {fail: {message: broke off}}]}
      - expect: {state: failed, result: [half]}

  - name: a failure chooses the delay of its retry
    needs: [retry_hints]
    steps:
      - submit: {actions: [{fail: {message: throttled, is_retryable: true, retry_after_ms: 3600000}}]}
      - expect: {state: scheduled, retry_delay_ms: 3600000}

  - name: logs arrive while the task runs, once and in order
    steps:
      - submit: {actions: [{log: first}, {log: naïve 🐝}, {wait: go}, {log: last}]}
      - expect: {state: running, log: [first, naïve 🐝]}
      - open: go
      - expect: {state: completed}
      - check: {log: [first, naïve 🐝, last]}

  - name: progress arrives while the task runs
    steps:
      - submit: {actions: [{progress: {ppm: 250000, message: a quarter}}, {wait: go}]}
      - expect: {state: running, ppm: 250000, progress: a quarter}
      - open: go
      - expect: {state: completed, reports: [started, progressed, completed]}

  - name: each slot runs a task, and a cancel arrives while all are busy
    steps:
      - submit: {actions: [{note: began}, {wait: never}]}
      - submit: {task: second, actions: [{note: began}, {wait: go}]}
      - submit: {task: third, actions: [{note: began}, {wait: go}]}
      - submit: {task: fourth, actions: [{note: began}, {wait: go}]}
      - expect: {notes: [began, began, began, began]}
      - request: [POST, "/tasks/${main}/cancel", {grace_ms: 3600000}]
      - expect: {state: canceled, notes: [began, began, began, began, stopped]}
      - open: go
      - expect: {task: fourth, state: completed, attempt: 1}

  - name: a cancel stops the task
    steps:
      - *long_task
      - request: [POST, "/tasks/${main}/cancel", {grace_ms: 3600000}]
      - expect: {state: canceled, attempt: 1, notes: [began, stopped]}

  - name: a timeout stops the task before it fails
    steps:
      - submit: {actions: [{wait: never}], spec: {timeouts: {run_ms: 3000}, retry: {max_attempts: 1}}}
      - expect: {state: failed, reason: run_timeout}
      - check: {notes: [stopped]}

  - name: a task runs again after its worker crashed
    steps:
      - submit: {actions: [{note: began}, {wait: go}, {value: 1}]}
      - expect: {notes: [began]}
      - worker: crash
      - worker: start
      # A worker that starts slowly may return the task unstarted, which counts as an attempt.
      - expect: {state: running, attempt: {above: 1}, notes: &twice {one_of: [[began, began], [began, stopped, began]]}}
      - open: go
      - expect: {state: completed, failures: 0, result: [1], notes: *twice}
