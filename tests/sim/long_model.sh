#!/usr/bin/env bash
# long_model.sh - three million random walks through the model of views.
exec sh "$(dirname "$0")/../model/check.sh" walks
