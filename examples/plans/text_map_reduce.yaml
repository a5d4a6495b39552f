# Counts the words of a folder's text files: split -> four maps side by side -> reduce -> report.
# Each step is a process; it finds the results of the steps that it needs as files in $HIVE_INPUTS_DIR.
# Workers must run in the folder to be counted, with this repository's examples/ below it (scripts/run does that).
name: text_map_reduce
failure_policy: fail_fast
deadline: 10m
defaults:
  cwd: .  # the worker's folder, instead of a new one for each step
  retry: {max_attempts: 3, backoff: 500ms}
  timeouts: {run: 2m}
  output_bytes_max: 716800
steps:
  - name: split
    title: Find the text files and cut them into four parts of like size
    argv: [python3, examples/plans/text_map_reduce/split.py, "4"]

  - name: map_0
    title: Count the words of part 0
    needs: [split]
    argv: [python3, examples/plans/text_map_reduce/map.py, "0"]
  - name: map_1
    title: Count the words of part 1
    needs: [split]
    argv: [python3, examples/plans/text_map_reduce/map.py, "1"]
  - name: map_2
    title: Count the words of part 2
    needs: [split]
    argv: [python3, examples/plans/text_map_reduce/map.py, "2"]
  - name: map_3
    title: Count the words of part 3
    needs: [split]
    argv: [python3, examples/plans/text_map_reduce/map.py, "3"]

  - name: reduce
    title: Add the four counts up
    needs: [map_0, map_1, map_2, map_3]
    argv: [python3, examples/plans/text_map_reduce/reduce.py]

  - name: report
    title: The most frequent words
    needs: [reduce]
    argv: [python3, examples/plans/text_map_reduce/report.py, "15"]
