# Waits in a sub-plan, between the step that writes a file and the step that reads it.
name: gated
params: {text: kept, attachment: {type: object}}
steps:
  - {name: write, run: "echo ${{ params.text }} > note", outputs: {note: note}}
  - {name: gate, needs: write, plan: {steps: [{name: wait, wait: {signal: go}}]}}
  - {name: read, needs: [write, gate], files: {note: "${{ steps.write.files.note }}"}, run: cat note}
result: steps.read.output
