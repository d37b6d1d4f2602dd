# mmdebstrap hook that completes the root for a recipe's scripts, and for check-apt.sh. Follows hook-library.sh.
inside depmod
# Safe to delete: it is in a build directory, whose name and lock say whose it is.
inside tar --extract --unlink-first --recursive-unlink --warning=no-timestamp --file "${inputs:?}/files.tar"
# The recipe may have its own /etc/passwd.
inside "$inputs/account-tool" --accept
