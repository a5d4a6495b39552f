#pragma once

#include <chrono>
#include <stdexcept>

#include "base/error.hpp"

/// What callers and workers share: the declarations of tasks and workflows.
namespace hive {

using duration = std::chrono::milliseconds;

/// An expected failure: a task, step or child has failed for good, a wait has timed out, or the run is canceled.
/// A handler or step that throws it is not retried.
class failure : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

template <class Signature, bool IsWorkflow>
struct declaration;

template <class Out, class In, bool IsWorkflow>
struct declaration<Out(In), IsWorkflow> {
  const char* type;
};

template <class Signature>
using task = declaration<Signature, false>;
template <class Signature>
using workflow = declaration<Signature, true>;

}  // namespace hive
