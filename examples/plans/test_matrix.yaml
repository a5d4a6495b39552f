# A matrix: each combination is an item with its own result. One of them may fail; the report lists them all.
#   hivectl plan submit --watch examples/plans/test_matrix.yaml
name: test_matrix
steps:
  - {name: build, run: echo built}
  - name: test
    needs: build
    foreach: {system: [linux, mac, windows], python: ["3.9", "3.12"]}
    exclude: {system: windows, python: "3.9"}
    include: {system: beos, python: "2.7"}
    max_failures: 1
    retry: {max_attempts: 1}
    env: {SYSTEM: "${{ item.system }}", PYTHON: "${{ item.python }}"}
    run: |
      echo "$SYSTEM with Python $PYTHON"
      test "$SYSTEM" != beos
  - name: report
    needs: test
    argv: [printf, '%s\n', "${{ steps.test.results.filter(r, r.state == 'completed').map(r, r.output).join(', ') }}",
           "failed: ${{ steps.test.failed_items }}"]
result: steps.report.output
