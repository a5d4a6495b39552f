# Gives back what it has taken, also when it is canceled or takes too long:
#   hivectl plan submit --watch examples/plans/clean_up.yaml
#   hivectl plan cancel PLAN                        # from another terminal, or wait for the deadline
name: clean_up
description: Tests on a machine that is rented by the minute.
labels: {team: search}
deadline: 8s
steps:
  - {name: rent, run: echo machine-7}
  - {name: test, needs: rent, run: sleep 3600}
  - name: ask                             # nobody answers in time
    needs: rent
    wait: {approval: {prompt: "Rent a second one?"}, timeout: 1s, on_timeout: skip}
finally:
  - name: give_back
    argv: [echo, "${{ plan.labels.team }} gives ${{ steps.rent.output }} back: ${{ plan.state }}"]
finally_timeout: 1m
