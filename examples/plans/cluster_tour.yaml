# Something that takes a few seconds, so that a node can be killed in the middle: scripts/run --nodes 3.
name: cluster tour
steps:
  - name: a1
    run: sleep 0.4
  - name: a2
    needs: [a1]
    run: sleep 0.4
  - name: a3
    needs: [a2]
    run: sleep 0.4
  - name: a4
    needs: [a3]
    run: sleep 0.4
  - name: a5
    needs: [a4]
    run: sleep 0.4
  - name: a6
    needs: [a5]
    run: sleep 0.4
  - name: a7
    needs: [a6]
    run: sleep 0.4
  - name: a8
    needs: [a7]
    run: sleep 0.4
  - name: a9
    needs: [a8]
    run: sleep 0.4
  - name: a10
    needs: [a9]
    run: sleep 0.4
  - name: a11
    needs: [a10]
    run: sleep 0.4
  - name: a12
    needs: [a11]
    run: sleep 0.4
  - name: b1
    run: sleep 0.4
  - name: b2
    needs: [b1]
    run: sleep 0.4
  - name: b3
    needs: [b2]
    run: sleep 0.4
  - name: b4
    needs: [b3]
    run: sleep 0.4
  - name: b5
    needs: [b4]
    run: sleep 0.4
  - name: b6
    needs: [b5]
    run: sleep 0.4
  - name: b7
    needs: [b6]
    run: sleep 0.4
  - name: b8
    needs: [b7]
    run: sleep 0.4
  - name: b9
    needs: [b8]
    run: sleep 0.4
  - name: b10
    needs: [b9]
    run: sleep 0.4
  - name: b11
    needs: [b10]
    run: sleep 0.4
  - name: b12
    needs: [b11]
    run: sleep 0.4
  - name: c1
    run: sleep 0.4
  - name: c2
    needs: [c1]
    run: sleep 0.4
  - name: c3
    needs: [c2]
    run: sleep 0.4
  - name: c4
    needs: [c3]
    run: sleep 0.4
  - name: c5
    needs: [c4]
    run: sleep 0.4
  - name: c6
    needs: [c5]
    run: sleep 0.4
  - name: c7
    needs: [c6]
    run: sleep 0.4
  - name: c8
    needs: [c7]
    run: sleep 0.4
  - name: c9
    needs: [c8]
    run: sleep 0.4
  - name: c10
    needs: [c9]
    run: sleep 0.4
  - name: c11
    needs: [c10]
    run: sleep 0.4
  - name: c12
    needs: [c11]
    run: sleep 0.4
  - name: d1
    run: sleep 0.4
  - name: d2
    needs: [d1]
    run: sleep 0.4
  - name: d3
    needs: [d2]
    run: sleep 0.4
  - name: d4
    needs: [d3]
    run: sleep 0.4
  - name: d5
    needs: [d4]
    run: sleep 0.4
  - name: d6
    needs: [d5]
    run: sleep 0.4
  - name: d7
    needs: [d6]
    run: sleep 0.4
  - name: d8
    needs: [d7]
    run: sleep 0.4
  - name: d9
    needs: [d8]
    run: sleep 0.4
  - name: d10
    needs: [d9]
    run: sleep 0.4
  - name: d11
    needs: [d10]
    run: sleep 0.4
  - name: d12
    needs: [d11]
    run: sleep 0.4
  - name: end
    needs: [a12, b12, c12, d12]
    run: echo every step ran once, whoever led
