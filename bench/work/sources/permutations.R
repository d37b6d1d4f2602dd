# Finds how well a linear model fits the iris data once its response is shuffled.
best_fit <- function(batch) {
  set.seed(batch)
  max(sapply(1:400, function(trial) summary(lm(sample(Sepal.Length) ~ Petal.Length + Petal.Width, iris))$r.squared))
}
batches <- seq_len(40 * as.integer(Sys.getenv("TIMES")))
print(sum(simplify2array(parallel::mclapply(batches, best_fit, mc.cores = 8))), digits = 9)
