// Allocates and walks binary trees, which keeps the garbage collector busy. The argument is their number.
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
)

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
	rounds, err := strconv.Atoi(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	total := 0
	for round := 0; round < rounds; round++ {
		total += count(build(16))
	}
	fmt.Println(total)
}
