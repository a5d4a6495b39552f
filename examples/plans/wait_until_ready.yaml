# Asks again and again until something is there, but not for ever; then goes on with what came.
name: wait_until_ready
steps:
  - name: poll
    argv: [sh, -c, 'test "$0" -ge 2 && echo ready || echo not yet', "${{ round }}"]
    repeat: {until: output == 'ready', every: 200ms, max: 100}
    retry: {max_attempts: 3, backoff: 1s, when: exit_code != 2}    # 2: asking again does not help
  - name: fetch
    needs: poll
    run: echo "it is there after ${{ steps.poll.attempt }} tries"
result: steps.fetch.output
