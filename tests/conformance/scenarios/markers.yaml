# A PlanBuilder writes a marker where a step takes the result of another. The task gets the value instead.
setup: {node: {tasks.payload_bytes_max: 32768}}
scenarios:
  - name: a task gets an earlier result, and parts of it
    needs: [functions]
    steps:
      - submit:
          after: {first: {actions: [{value: {rows: [1, naïve 🐝]}}]}}
          actions: [{value: {hive_result_of: first}}, {value: {hive_result_of: first, path: [0, rows, -1]}}]
      - expect: {state: completed, attempt: 1, result: [[{rows: [1, naïve 🐝]}], naïve 🐝]}

  - name: a task gets the results of an array, whose tasks got their items
    needs: [functions]
    steps:
      - submit:
          after: {each: {actions: [{value: {hive_item: true}}], spec: {fan_out: {items: [a, {b: 2}]}}}}
          actions: [{value: {hive_values_of: each}}]
      - expect: {state: completed, attempt: 1, result: [[[a], [{b: 2}]]]}

  - name: a value that looks like a marker is not resolved again
    needs: [functions]
    steps:
      - submit:
          after:
            first: {actions: [{value: 1}]}
            each: {actions: [{value: {hive_item: true}}], spec: {fan_out: {items: [{hive_result_of: first}]}}}
          actions: [{value: {hive_values_of: each, path: [0, 0]}}]
      - expect: {state: completed, attempt: 1, result: [{hive_result_of: first}]}

  - name: the values may exceed the payload limit
    needs: [functions]
    steps:
      - submit:
          after:
            first: {actions: [{repeat: {text: a, times: 30000}}]}
            second: {actions: [{repeat: {text: b, times: 30000}}]}
          actions: [{note: {hive_result_of: first, path: [0]}}, {note: {hive_result_of: second, path: [0]}}]
      - expect: {state: completed, attempt: 1, notes: [a*30000, b*30000]}

  - name: a part that does not exist fails the task for good
    needs: [functions]
    steps:
      - submit:
          after: {first: {actions: [{value: 1}]}}
          actions: [{note: ran}, {value: {hive_result_of: first, path: [0, absent]}}]
      - expect: {state: failed, attempt: 1, message: {contains: absent}, notes: []}

  - name: a command gets a part of an earlier result as an argument
    needs: [commands]
    steps:
      - submit:
          after: {first: {actions: [{value: naïve 🐝}]}}
          actions: []
          process: {argv: [echo, {hive_result_of: first, path: [stdout]}]}
      - expect: {state: completed, attempt: 1, result: [naïve 🐝]}
