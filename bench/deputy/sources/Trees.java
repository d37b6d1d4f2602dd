/** Allocates and walks binary trees, which keeps the garbage collector busy. The argument is their number. */
public class Trees {
  record Tree(Tree left, Tree right) {}

  static Tree build(int depth) {
    return depth == 0 ? null : new Tree(build(depth - 1), build(depth - 1));
  }

  static long count(Tree tree) {
    return tree == null ? 0 : 1 + count(tree.left()) + count(tree.right());
  }

  public static void main(String[] args) {
    int rounds = Integer.parseInt(args[0]);
    long total = 0;
    for (int round = 0; round < rounds; round++) total += count(build(16));
    System.out.println(total);
  }
}
