# The tools of the checks that are newer than Debian's.
name: checks
channels: [conda-forge]
dependencies: [python=3.15, openjdk=25, nodejs=26, gcc=16, gxx=16]
