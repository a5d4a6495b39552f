# Filters and measures the paired reads of each sample in a sheet. README.md shows how to run it.
name: paired_reads
strict: true
params:
  samples:
    type: list
    required: true
    columns: {sample: string, group: string, r1: file, r2: file}
defaults:
  cache: true
steps:
  - name: filter
    foreach: ${{ params.samples }}
    name_by: sample
    files:
      filter_pairs.awk: {local: filter_pairs.awk}
      r1.fastq: ${{ item.r1 }}
      r2.fastq: ${{ item.r2 }}
    env:
      PREFIX: reads/${{ item.sample }}
    run: |
      mkdir reads
      paste r1.fastq r2.fastq | awk -f filter_pairs.awk
    outputs: {reads: reads/}

  - name: measure
    items_of: filter
    files:
      measure.awk: {local: measure.awk}
      reads: ${{ steps.filter.item.files.reads }}
    run: |
      printf '%s\t%s\t' ${{ item.sample }} ${{ item.group }} > row.tsv
      awk -f measure.awk reads/*.fastq >> row.tsv
    outputs: {row: row.tsv}

  - name: join
    needs: measure
    files:
      rows: ${{ steps.measure.files.row }}
    run: |
      printf 'sample\tgroup\tpairs\tgc_bases\n' > summary.tsv
      cat rows/*/row.tsv >> summary.tsv
    outputs: {summary: summary.tsv}
outputs:
  reads: ${{ steps.filter.files.reads }}
  summary: ${{ steps.join.files.summary }}
