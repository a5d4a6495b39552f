# Declared inputs and outputs, and files as values.
scenarios:
  - name: a task reads its inputs and stores its outputs
    steps:
      - submit:
          inputs: {in.txt: "in ${id}", deep/in.txt: "deep ${id}"}
          actions: [{read: in.txt}, {read: deep/in.txt}, {write: {path: out.txt, text: "out ${id}"}}]
          spec: {outputs: [{name: out, path: out.txt}]}
      - expect: {state: completed, attempt: 1, result: ["in ${id}", "deep ${id}"], outputs: {out: "out ${id}"}}

  - name: an output can be empty, or have several pieces
    steps:
      - submit:
          actions: [{write: {path: empty, text: ""}}, {write: {path: large, text: "${id}", times: 360000}}]
          spec: {outputs: [{name: empty, path: empty}, {name: large, path: large}]}
      - expect: {state: completed, outputs: {empty: "", large: "${id}*360000"}}

  - name: a missing output fails the task for good
    steps:
      - submit: {actions: [], spec: {outputs: [{name: out, path: absent.txt}]}}
      - expect: {state: failed, attempt: 1, message: {contains: absent.txt}}

  - name: an optional output may be missing
    steps:
      - submit: {actions: [], spec: {outputs: [{name: out, path: absent.txt, is_optional: true}]}}
      - expect: {state: completed, outputs: {}}

  - name: a failure keeps only the outputs that are marked always
    steps:
      - submit:
          actions: [{write: {path: a, text: "a ${id}"}}, {write: {path: b, text: "b ${id}"}}, {fail: {message: broke}}]
          spec: {outputs: [{name: kept, path: a, is_always: true}, {name: dropped, path: b}]}
      - expect: {state: failed, outputs: {kept: "a ${id}"}}

  - name: a canceled task keeps no outputs
    steps:
      - submit:
          actions: [{write: {path: out, text: "${id}"}}, {note: began}, {wait: never}]
          spec: {outputs: [{name: out, path: out, is_always: true}]}
      - expect: {state: running, notes: [began]}
      - request: [POST, "/tasks/${main}/cancel", {grace_ms: 3600000}]
      - expect: {state: canceled, outputs: {}}

  - name: a plain path is literal
    steps:
      - submit:
          actions: [{write: {path: "a[1]*", text: literal}}, {write: {path: a1, text: other}}]
          spec: {outputs: [{name: out, path: "a[1]*"}]}
      - expect: {state: completed, outputs: {out: literal}}

  - name: a glob gives a folder of its matches, without inputs and hidden files
    needs: [output_globs]
    steps:
      - submit:
          inputs: {in.txt: "${id}", out/in.txt: "${id}"}
          actions:
            - write: {path: a.txt, text: a}
            - write: {path: é.txt, text: e}
            - write: {path: B.TXT, text: b}
            - write: {path: .hidden.txt, text: h}
            - write: {path: .cache/x.txt, text: x}
            - write: {path: out/c.txt, text: c}
            - write: {path: out/deep/d.txt, text: d}
            - write: {path: "s[1]/*.log", text: star}
            - write: {path: "s[1]/f.log", text: f}
          spec:
            outputs:
              - {name: star, path: "*.txt", is_glob: true}
              - {name: one, path: "?.txt", is_glob: true}
              - {name: set, path: "[!b-zé].*", is_glob: true}
              - {name: hidden, path: ".*.txt", is_glob: true}
              - {name: base, path: "out/*", is_glob: true}
              - {name: middle, path: "*/c.txt", is_glob: true}
              - {name: deep, path: "**/*.txt", is_glob: true}
              - {name: escaped, path: "s[[]1]/[*].log", is_glob: true}
              - {name: none, path: "absent/*", is_glob: true, is_optional: true}
      - expect:
          state: completed
          outputs:
            star: {a.txt: a, é.txt: e}
            one: {a.txt: a, é.txt: e}
            set: {a.txt: a, B.TXT: b}
            hidden: {.hidden.txt: h}
            base: {c.txt: c, deep/d.txt: d}
            middle: {out/c.txt: c}
            deep: {a.txt: a, é.txt: e, out/c.txt: c, out/deep/d.txt: d}
            escaped: {"*.log": star}

  - name: a glob matches new files in an input folder, but not the input's own
    needs: [output_globs]
    steps:
      - submit:
          inputs: {ref: {folder: {old.fai: "${id}", sub/old.fai: "${id}"}}}
          actions:
            - write: {path: a.fai, text: a}
            - write: {path: ref/b.fai, text: b}
            - write: {path: ref/sub/c.fai, text: c}
          spec:
            outputs:
              - {name: deep, path: "**/*.fai", is_glob: true}
              - {name: base, path: "ref/*.fai", is_glob: true}
              - {name: folder, path: "r*", is_glob: true}
              - {name: none, path: "ref/sub/old*", is_glob: true, is_optional: true}
      - expect:
          state: completed
          outputs:
            deep: {a.fai: a, ref/b.fai: b, ref/sub/c.fai: c}
            base: {b.fai: b}
            folder: {ref/b.fai: b, ref/sub/c.fai: c}

  - name: a glob without a match fails the task for good, which keeps a glob that is marked always
    needs: [output_globs]
    steps:
      - submit:
          actions: [{write: {path: a.log, text: "${id}"}}]
          spec:
            outputs:
              - {name: bams, path: "*.bam", is_glob: true}
              - {name: logs, path: "*.log", is_glob: true, is_always: true}
      - expect: {state: failed, attempt: 1, message: {contains: "no file matches *.bam"}, outputs: {logs: {a.log: "${id}"}}}

  - name: a result can name a file
    steps:
      - submit: {actions: [{upload: "${id}"}]}
      - expect: {state: completed, result: [{file: "${id}"}]}

  - name: a task with inputs and a working directory runs again after its worker crashed
    needs: [commands]
    steps:
      - submit:
          inputs: {in.txt: "${id}"}
          process: {cwd: "${folder}"}
          actions: [{note: began}, {wait: go}, {read: in.txt}]
      - expect: {notes: [began]}
      - worker: crash
      - worker: start
      - expect: {state: running, attempt: 2, notes: {one_of: [[began, began], [began, stopped, began]]}}
      - open: go
      - expect: {state: completed, attempt: 2, result: ["${id}"]}
