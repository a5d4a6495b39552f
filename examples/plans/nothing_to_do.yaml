# Ends early, and well, when there is nothing to do: an exit code says so.
name: nothing_to_do
params: {new_files: 0}
steps:
  - name: look
    run: test ${{ params.new_files }} -gt 0 || exit 5
    on_exit: {5: complete_plan}
  - {name: import, needs: look, run: "echo imported ${{ params.new_files }} files"}
finally:
  - {name: log, argv: [echo, "import ${{ plan.state }}"]}
