#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: the key that signs task tokens.
namespace hive::core {

/// Keeps the first key, so that two requests that both found none sign with the same one.
v1::Outcome apply_set_signing_key(context& on, const v1::SetSigningKey& command);

}  // namespace hive::core
