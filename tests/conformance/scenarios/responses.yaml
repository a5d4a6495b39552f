# Refusals that a test cannot provoke at will. The link gives them in place of the node, so they need HTTP.
x-running: &running
  - submit: {actions: [{note: ran}, {wait: go}, {value: 1}]}
  - expect: {state: running, notes: [ran]}
x-sent-again: &sent_again
  - open: go
  - expect: {state: completed, attempt: 1, result: [1], notes: [ran], link: {contains: answered}}
x-logging: &logging
  - submit: {actions: [{note: ran}, {wait: go}, {log: refused}, {wait: more}]}
  - expect: {state: running, notes: [ran]}
x-dropped: &dropped
  - open: go
  - expect: {link: {contains: answered}}
  - open: more
  - expect: {state: completed, attempt: 1, log: []}
# With one try, the step's end is not held. A worker may repeat a held end, and the link refuses a report only once.
x-in-step: &in_step
  - submit: {actions: [{step: {name: one, max_attempts: 1, actions: [{note: ran}, {wait: go}]}}]}
  - expect: {state: running, notes: [ran]}
# A scenario about an advice uses the status that would call for another action, to show that the advice decides.
x-invalid: &invalid {code: invalid_argument, message: refused by the link}
x-unavailable: &unavailable {code: unavailable, message: refused by the link}

scenarios:
  - name: a report is sent again after status 429
    needs: [http]
    steps: [*running, {link: {answer: {to: completed, times: 2, status: 429, code: resource_exhausted}}}, *sent_again]

  - name: a report is sent again after status 503
    needs: [http]
    steps: [*running, {link: {answer: {to: completed, times: 2, status: 503, code: unavailable}}}, *sent_again]

  - name: a report is sent again after status 504
    needs: [http]
    steps: [*running, {link: {answer: {to: completed, status: 504, code: deadline_exceeded}}}, *sent_again]

  - name: a report is sent again after status 401
    needs: [http]
    steps: [*running, {link: {answer: {to: completed, status: 401, code: permission_denied}}}, *sent_again]

  - name: a report is sent again after status 404
    needs: [http]
    steps: [*running, {link: {answer: {to: completed, status: 404, code: not_found}}}, *sent_again]

  - name: without advice, a report is sent again if its item is unavailable
    needs: [http]
    steps: [*running, {link: {answer: {to: completed, times: 2, item: {status: *unavailable}}}}, *sent_again]

  - name: without advice, a report is sent again if its item has another temporary error
    needs: [http]
    steps:
      - *running
      - link: {answer: {to: completed, item: {status: {code: resource_exhausted, message: busy}}}}
      - *sent_again
      - submit: {task: second, actions: [{wait: more}]}
      - link: {answer: {to: completed, item: {status: {code: deadline_exceeded, message: late}}}}
      - open: more
      - expect: {task: second, state: completed, attempt: 1, link: {contains: answered}}
      - submit: {task: third, actions: [{wait: last}]}
      - link: {answer: {to: completed, item: {status: {code: not_leader, message: no leader}}}}
      - open: last
      - expect: {task: third, state: completed, attempt: 1, link: {contains: answered}}

  - name: a single result that gets status 400 fails the task for good
    needs: [http]
    steps:
      - *running
      - link: {answer: {to: completed, status: 400, code: invalid_argument}}
      - open: go
      - expect: {state: failed, attempt: 1, notes: [ran]}

  - name: without advice, a refused log line is dropped
    needs: [http]
    steps:
      - *logging
      - link: {answer: {to: log, item: {status: *invalid}}}
      - *dropped

  - name: an unknown advice counts as none
    needs: [http]
    steps:
      - *running
      - link: {answer: {to: completed, item: {status: *unavailable, advice: {action: from_a_later_release}}}}
      - *sent_again

  - name: the advice send_again is followed
    needs: [http]
    steps:
      - *running
      - link: {answer: {to: completed, times: 2, item: {status: *invalid, advice: {action: send_again}}}}
      - *sent_again

  - name: the advice fail_attempt is followed
    needs: [http]
    steps:
      - *running
      - link:
          answer:
            to: completed
            item: {status: *unavailable, advice: {action: fail_attempt, message: as advised, is_retryable: true}}
      - open: go
      - expect: {state: scheduled, failures: 1, message: as advised}

  - name: the advice send_without is followed
    needs: [http, retry_hints]
    steps:
      - link: {answer: {to: failed, item: {status: *unavailable, advice: {action: send_without, omit: retry_after_ms}}}}
      - submit: {actions: [{wait: go}, {fail: {message: throttled, is_retryable: true, retry_after_ms: 3600000}}]}
      - expect: {state: running}
      - open: go
      - expect: {state: scheduled, message: throttled, retry_delay_ms: 86400000}

  - name: the advice drop is followed
    needs: [http]
    steps:
      - *logging
      - link: {answer: {to: log, item: {status: *unavailable, advice: {action: drop}}}}
      - *dropped

  - name: the advice stop_attempt is followed
    needs: [http]
    steps:
      - *logging
      - link: {answer: {to: log, item: {status: *invalid, advice: {action: stop_attempt}}}}
      - open: go
      - expect: {notes: {contains: stopped}}

  - name: the advice fail_step is followed
    needs: [http]
    steps:
      - *in_step
      - link: {answer: {to: record, item: {status: *unavailable, advice: {action: fail_step, message: as advised}}}}
      - open: go
      - expect: {state: failed, message: {contains: as advised}, journal: [step one failed], notes: [ran]}

  - name: without advice, a full journal parks the run
    needs: [http]
    steps:
      - *in_step
      - link: {answer: {to: record, item: {status: {code: resource_exhausted, field: journal, message: it is full}}}}
      - open: go
      - expect: {reason: parked, attempt: 1, parking: {contains: it is full}, journal: []}

  - name: a full journal parks the run
    needs: [http]
    steps:
      - *in_step
      - link:
          answer:
            to: record
            item:
              status: {code: resource_exhausted, field: journal, message: the journal is full}
              advice: {action: fail_attempt, message: the journal is full, is_retryable: false}
      - open: go
      - expect: {reason: parked, attempt: 1, parking: {contains: the journal is full}, journal: []}
