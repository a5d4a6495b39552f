# Pools, and what a task gets of them.
setup: {worker: {resources: {gpus: "[a,b]", memory: 1GiB}, cgroup: "${cgroup}"}}
scenarios:
  - name: tasks get different items, and a third waits for one
    steps:
      - submit: {actions: [{items: gpus}, {note: first}, {wait: go}], spec: {resources: {gpus: "1"}}}
      - expect: {notes: [first]}
      - submit: {task: second, actions: [{items: gpus}, {note: second}, {wait: more}], spec: {resources: {gpus: "1"}}}
      - expect: {notes: [first, second]}
      - submit: {task: third, actions: [{items: gpus}, {note: third}], spec: {resources: {gpus: "1"}}}
      - check: {task: third, state: queued}
      - open: more
      - expect: {task: second, state: completed, result: [[b]]}
      - expect: {task: third, state: completed, result: [[b]]}
      - open: go
      - expect: {state: completed, result: [[a]]}

  - name: a task that was ended by force holds its items until it has stopped
    steps:
      - submit: {actions: [{items: gpus}, {note: began}, {wait: never}], spec: {resources: {gpus: all}}}
      - expect: {state: running, notes: [began]}
      - submit: {task: next, actions: [{items: gpus}, {note: next}], spec: {resources: {gpus: all}}}
      - request: [PATCH, "/tasks/${main}", {state: failed, force: true}]
      - expect: {task: next, state: completed, failures: 0, result: [[a, b]], notes: [began, stopped, next]}

  - name: a request for no GPUs hides them all
    steps:
      - submit:
          actions: [{variable: CUDA_VISIBLE_DEVICES}, {variable: ROCR_VISIBLE_DEVICES}]
          spec: {resources: {gpus: "0"}}
      - expect: {state: completed, result: ["", ""]}

  - name: a task whose child was killed for memory fails, although it ends well
    needs: [resources, memory_limits]
    steps:
      - submit: {actions: [{note: began}, {wait: go}, {value: wrong}], spec: {resources: {memory: 32MiB}}}
      - expect: {notes: [began]}
      - worker: run out of memory
      - open: go
      - expect: {state: scheduled, failures: 1, message: {contains: out of memory}}
