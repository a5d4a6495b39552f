#pragma once

#include "hive/v1/status.pb.h"

namespace hive {

/// Gives `kind` to those of the response's first `count` warnings that have no code yet.
template <class Response>
void add_warning_codes(Response& response, int count, v1::WarningCode::Kind kind) {
  while (response.warning_codes_size() < count) response.add_warning_codes()->set_kind(kind);
}

}  // namespace hive
