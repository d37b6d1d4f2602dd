# Builds a program from generated C and C++ files. The program exits with 0.
program: main.o one.o two.o three.o
	$(CXX) -o $@ $^

main.cc:
	echo 'extern int one, two, three; int main() { return one + two + three - 3; }' > $@

one.c two.c three.c:
	echo 'int $(basename $@) = 1;' > $@
