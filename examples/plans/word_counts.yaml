# A map over what a step printed, and a step that gets all results in one file, a line for each item.
#   hivectl plan submit --watch examples/plans/word_counts.yaml
name: word_counts
steps:
  - name: list
    run: |
      echo '["the quick brown fox", "jumps over", "the lazy dog and sleeps"]'
  - name: count
    needs: list
    foreach: ${{ steps.list.json }}
    max_parallel: 2
    run: echo "$HIVE_ITEM" | wc -w
  - name: sum
    needs: count
    run: |
      sed 's/.*"json":\([0-9]*\).*/\1/' "$HIVE_INPUTS_DIR/count.jsonl" | paste -sd+ | sed 's/.*/echo $((&))/' | sh
result: steps.sum.json
