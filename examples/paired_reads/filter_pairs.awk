# Reads two FASTQ files side by side, as `paste` prints them.
# Writes the pairs without an unknown base to R1.fastq and R2.fastq.
BEGIN {
  FS = "\t"
  for (mate = 1; mate <= 2; mate++) {
    path[mate] = "R" mate ".fastq"
    printf "" > path[mate]
  }
}
NR % 4 == 2 { has_unknown_base = /N/ }
{ for (mate = 1; mate <= 2; mate++) record[mate] = record[mate] $mate "\n" }
NR % 4 == 0 {
  for (mate = 1; mate <= 2; mate++) {
    if (!has_unknown_base) printf "%s", record[mate] > path[mate]
    record[mate] = ""
  }
}
