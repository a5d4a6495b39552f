# Each region is asked for by itself, and those that said yes get the release.
#   hivectl plan submit --watch examples/plans/regions.yaml
#   hivectl plan approve PLAN 'ask[0]'              # from another terminal; or --reject
name: regions
params:
  regions: [eu, us, asia]
steps:
  - name: ask
    foreach: ${{ params.regions }}
    wait: {approval: {prompt: "Ship to ${{ item }}?"}, timeout: 24h, on_timeout: skip}
    allow_failure: true
  - name: ship
    needs: ask
    foreach: ${{ steps.ask.results.filter(one, one.state == 'completed').map(one, one.item) }}
    queue: ${{ item }}
    argv: [echo, "shipped to ${{ item }}"]
result: steps.ship.results.map(one, one.output)
