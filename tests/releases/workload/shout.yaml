# Recorded cache entries match these steps, so do not change them. The entries last for the longest time allowed.
name: shout
params:
  source: {type: object, required: true}
  greeting: hello
steps:
  - name: each
    foreach: ${{ params.source }}
    files: {in.txt: "${{ item }}"}
    run: tr a-z A-Z < in.txt > loud.txt
    outputs: {loud: loud.txt}
    cache: {ttl: 3650d}
  - name: join
    needs: each
    files: {parts: "${{ steps.each.files.loud }}"}
    run: cat parts/*/loud.txt > all.txt
    outputs: {all: all.txt}
    cache: {ttl: 3650d}
  - name: greet
    needs: join
    params: {text: "${{ steps.join.files.all }}", greeting: "${{ params.greeting }}"}
    plan:
      params: {text: {type: object}, greeting: ""}
      steps:
        - name: print
          files: {text: "${{ params.text }}"}
          run: echo ${{ params.greeting }} $(cat text)
      result: steps.print.output
result: steps.greet.json
