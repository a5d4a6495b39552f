# What the last report of an attempt can carry. The runner makes a scenario of every two entries: it joins their lists,
# merges their mappings, and leaves a pair out if the two contradict each other. The steps of a scenario are `before`,
# `submit` with `end` as its last action, `during` and `expect`.
setup: {worker: {resources: {gpus: "[a]"}}}
pairs:
  an awkward value:
    submit: {actions: [{value: {files: [], journal: {}, text: "}, \"completed\": {naïve 🐝\\"}}]}
    expect: {result: [{files: [], journal: {}, text: "}, \"completed\": {naïve 🐝\\"}]}

  a large value:
    submit: {actions: [{repeat: {text: x, times: 150000}}]}
    expect: {result: [x*150000]}

  an input:
    submit: {inputs: {in: "in ${id}"}, actions: [{read: in}]}
    expect: {result: ["in ${id}"]}

  a file value:
    submit: {actions: [{upload: "value ${id}"}]}
    expect: {result: [{file: "value ${id}"}]}

  resources:
    submit: {actions: [{items: gpus}], spec: {resources: {gpus: "1"}}}
    expect: {result: [[a]]}

  a step:
    submit: {actions: [{step: {name: one, actions: [{note: ran}, {value: 1}]}}]}
    expect: {result: [[1]], notes: [ran]}

  a child:
    submit: {actions: [{call: [{value: 2}]}]}
    expect: {result: [[2]]}

  a signal:
    submit: {actions: [{signal: early}]}
    during: [{request: [POST, "/tasks/${main}/signals/early", {value: 3}]}]
    expect: {result: [3]}

  a suspension:
    submit: {actions: [{signal: late}]}
    during: [{expect: {reason: suspended}}, {request: [POST, "/tasks/${main}/signals/late", {value: 4}]}]
    expect: {result: [4]}

  a restart:
    submit: {actions: [{restart: true}]}
    expect: {}

  an output:
    submit:
      actions: [{write: {path: out, text: "out ${id}"}}]
      spec: {outputs: [{name: out, path: out, is_always: true}]}
    expect: {outputs: {out: "out ${id}"}}

  a log:
    submit: {actions: [{log: last words}]}
    expect: {log: [last words]}

  a final failure:
    end: {fail: {message: broke, is_retryable: false}}
    expect: {state: failed, message: {contains: broke}}

  a failed step:
    end: {step: {name: pay, actions: [{fail: {message: broke}}]}}
    expect: {state: failed, message: {contains: broke}, journal: {contains: step pay failed}}

  a retry delay:
    needs: [retry_hints]
    end: {fail: {message: broke, is_retryable: true, retry_after_ms: 3600000}}
    expect: {state: scheduled, message: {contains: broke}, retry_delay_ms: 3600000}

  a hold:
    needs: [retry_hints]
    before: [{request: [POST, /limits, {name: "${id}", max_running: 10}]}]
    submit: {spec: {limits: [{name: "${id}"}]}}
    end: {fail: {message: broke, is_retryable: true, hold_limits_ms: 3600000}}
    expect: {state: scheduled, message: {contains: broke}, is_limit_held: true}
