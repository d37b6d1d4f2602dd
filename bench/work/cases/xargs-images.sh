#!/bin/bash
# Makes previews of 48 pictures, eight at a time. Each takes less than a second.
# packages: imagemagick parallel openssh-client
# by hand: parallel
set -e
preview=(magick scan.jpg -resize 800x600 -sharpen 0x1 -strip 'preview{}.jpg')
case $1 in
prepare) exec magick -size 1600x1200 -seed 7 plasma:green-blue scan.jpg ;;
by-hand) seq 48 | parallel -j2 -S :,n2,n3,n4 --controlmaster --workdir "$PWD" "${preview[@]}" ;;
*) seq 48 | xargs -P8 -I{} "${preview[@]}" ;;
esac
cat preview*.jpg | md5sum
