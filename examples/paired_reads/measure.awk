# Prints the number of read pairs, and of G and C bases, in a sample's two FASTQ files.
FNR % 4 == 2 {
  reads++
  gc_bases += gsub(/[GC]/, "")
}
END { printf "%d\t%d\n", reads / 2, gc_bases }
