// Allocates and walks binary trees, which keeps the garbage collector busy.
package main

import "fmt"

type tree struct{ left, right *tree }

func build(depth int) *tree {
	if depth == 0 {
		return nil
	}
	return &tree{build(depth - 1), build(depth - 1)}
}

func count(t *tree) int {
	if t == nil {
		return 0
	}
	return 1 + count(t.left) + count(t.right)
}

func main() {
	total := 0
	for round := 0; round < 3000; round++ {
		total += count(build(16))
	}
	fmt.Println(total)
}
