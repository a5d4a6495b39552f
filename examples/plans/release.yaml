# Builds, checks, asks before it ships, and tells how it went, whatever happened:
#   hivectl plan submit --watch -p version=1.4 examples/plans/release.yaml
#   hivectl plan approve PLAN                       # from another terminal
name: release
params:
  version: {required: true, pattern: '[0-9]+\.[0-9]+', description: what to call it}
  with_docs: true
steps:
  - name: build
    title: Build ${{ params.version }}
    run: echo app-${{ params.version }}.tar
  - name: docs
    if: params.with_docs                  # false: skipped, and the plan stays green
    run: echo "12 pages"
  - name: publish_docs                    # passed over with the branch that it is on
    needs: docs
    when: completed
    argv: [echo, "published ${{ steps.docs.output }}"]
  - name: lint
    allow_failure: true                   # a failure here does not matter to others
    run: exit 1
    retry: {max_attempts: 1}
  - name: ask
    needs: [build, publish_docs, lint]
    when: completed                       # also runs if publish_docs was passed over
    wait: {approval: {prompt: "Ship it?"}, timeout: 24h, on_timeout: skip}
  - name: ship
    needs: ask
    argv: [echo, "shipped ${{ steps.build.output }} as ${{ steps.ask.json.by }} said"]
  - name: page
    needs: [build, ship]
    when: failed                          # only if something that it needs went wrong
    run: echo "somebody get up"
finally:                                  # last, also after a failure or a cancel
  - name: mail
    argv: [echo, "release ${{ params.version }} ${{ plan.state }}, bad: ${{ plan.failed_steps }}"]
result: "steps.ship.output"
