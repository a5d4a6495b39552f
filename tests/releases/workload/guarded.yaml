# Uses the rules that only plans of edition 2028 reach. record_usage.py runs it with other inputs, and reruns it.
edition: 2028
name: guarded
params:
  inbox: {type: external, required: true}
  names: {type: external, required: true}
  suffix: {type: string, required: true}
  fails: false
  options: {default: {nothing: null}}
failure_policy: continue
defaults: {retry: {max_attempts: 1}}
steps:
  - name: sizes
    foreach: ${{ params.inbox }}
    run: wc -c < ${{ item }} > size; cat size
    outputs: {size: size}
    cache: true
  - name: copy
    files: {names.txt: "${{ params.names }}"}
    run: echo ${{ params.suffix }} >> names.txt
    outputs: {names: names.txt}
    cache: true
  - {name: uncached, run: "echo '{\"b\": 1, \"a\": [2, 3]}'"}
  - {name: after_uncached, needs: uncached, run: "echo ${{ steps.uncached.json }}", cache: true}
  - name: nested
    needs: [copy, sizes]
    foreach: [one, two]
    params: {text: "${{ steps.copy.files.names }}", word: "${{ item }}", path: "${{ params.names }}"}
    plan:
      steps:
        - {name: word, run: "echo ${{ params.word }}", cache: true}
        - name: inner
          needs: word
          params: {text: "${{ params.text }}", path: "${{ params.path }}"}
          plan:
            steps:
              - name: read
                run: cat ${{ params.text }} ${{ params.path }} > both
                outputs: {both: both}
                cache: true
            outputs: {both: "${{ steps.read.files.both }}"}
      outputs: {both: "${{ steps.inner.files.both }}"}
  - name: gather
    needs: [nested, sizes]
    run: cat ${{ steps.nested.files.both }}/*/both ${{ steps.sizes.files.size }}/*/size
    cache: true
  - {name: check, needs: gather, run: "test ${{ params.fails }} = false"}
  - {name: last, needs: check, run: echo done}
  - {name: quoted, needs: uncached, run: "echo \"it's ${{ params.suffix }}\" '${{ steps.uncached.output }}'"}
  # Each of these fails under the edition's rules.
  - {name: unset, allow_failure: true, run: echo $UNSET_VARIABLE}
  - {name: pipe, allow_failure: true, run: false | true}
  - {name: null_word, allow_failure: true, run: "echo x${{ params.options.nothing }}"}
  - name: compare
    needs: uncached
    allow_failure: true
    if: steps.uncached.output == steps.uncached.json.b
    run: "true"
finally:
  - {name: report, run: "echo ${{ plan.state }}"}
