#pragma once

#include <cstdlib>

// Lets client_calls.inc name the argument and result types of calls that are compiled but never run.

template <class T>
T any() {
  std::abort();
}

template <class T>
void use(const T& /*result*/) {}
