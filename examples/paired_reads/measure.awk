# Reads a reference in FASTA format, and then a sample's two FASTQ files.
# Prints the number of read pairs, and the number of reads that occur in the reference.
FILENAME == ARGV[1] {
  if (!/^>/) reference = reference $0
  next
}
FNR % 4 == 2 {
  reads++
  if (index(reference, $0)) matching++
}
END { printf "%d\t%d\n", reads / 2, matching }
