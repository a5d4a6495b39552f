# A branch that is taken or not, and a join behind both.
name: flip_coin
steps:
  - name: flip
    run: if [ $(($(date +%N | sed 's/^0*//') % 2)) = 0 ]; then echo heads; else echo tails; fi
  - {name: heads, needs: flip, if: steps.flip.output == 'heads', run: echo it was heads}
  - {name: tails, needs: flip, if: steps.flip.output == 'tails', run: echo it was tails}
  - {name: join, needs: [heads, tails], when: completed, run: cat "$HIVE_INPUTS_DIR"/*}
result: steps.join.output
