#!/bin/bash
# Eight protein searches in one database, which BLAST maps as shared memory.
# packages: ncbi-blast+ python3 parallel openssh-client
# long: 10
# by hand: parallel
set -e
search=(env BLAST_USAGE_REPORT=false blastp -query 'batch{}.fasta' -db library -outfmt 6 -evalue 0.01 -out 'batch{}.tsv')
case $1 in
prepare)
  python3 /tmp/sources/proteins.py
  BLAST_USAGE_REPORT=false exec makeblastdb -dbtype prot -in library.fasta -out library
  ;;
by-hand) seq 8 | parallel -j2 -S :,n2,n3,n4 --workdir "$PWD" "${search[@]}" ;;
*) seq 8 | xargs -P8 -I{} "${search[@]}" ;;
esac
md5sum batch*.tsv
