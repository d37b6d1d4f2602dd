"""Finds the best depth of a regression tree."""

import os

from sklearn.datasets import make_friedman1
from sklearn.model_selection import validation_curve
from sklearn.tree import DecisionTreeRegressor

samples, targets = make_friedman1(n_samples=12_000, n_features=40, noise=1, random_state=0)
tree = DecisionTreeRegressor(random_state=0)
depths = [*range(7, 14)] * int(os.environ["TIMES"])
_, scores = validation_curve(tree, samples, targets, param_name="max_depth", param_range=depths, n_jobs=8)
print(scores.mean(axis=1).round(6))
