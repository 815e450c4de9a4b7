"""Array access for compiled code: no bounds checks, and lock-free atomics for threads.

Indices are not checked, and must not be negative.  Omitting the checks makes the search a fifth
faster.
"""

from collections.abc import Callable

from llvmlite import ir
from numba import njit, types
from numba.core.base import BaseContext
from numba.core.typing import Signature
from numba.extending import intrinsic

# numba evaluates the hints of an intrinsic, so all their names must exist at run time.
type Emit = Callable[[ir.IRBuilder, ir.Value, list[ir.Value]], ir.Value]
type Code = Callable[[BaseContext, ir.IRBuilder, Signature, list[ir.Value]], ir.Value]
type Typed = tuple[Signature, Code]

_WORD_BYTES = 8

# ``forceinline`` leaves inlining to LLVM, which takes a third of the time that numba would.
# ``_nrt=False`` turns off reference counting of arrays, which is safe because the callers keep the
# arrays alive.
inlined = njit(forceinline=True, error_model="numpy", _nrt=False)
"""A decorator for small functions that are inlined into their compiled callers."""


def _at_element(emit: Emit) -> Code:
    """Return a numba code generator for an access to one array element.

    ``emit`` receives the element's address, and emits the instructions that read or write it.
    """

    def code(
        context: BaseContext,
        builder: ir.IRBuilder,
        signature: Signature,
        values: list[ir.Value],
    ) -> ir.Value:
        array = context.make_array(signature.args[0])(context, builder, values[0])
        return emit(builder, builder.gep(array.data, [values[1]]), values)

    return code


@intrinsic
def prefetch(context: BaseContext, array: types.Array, index: types.Type) -> Typed:
    """Prefetch ``array[index]`` into the processor's cache."""

    def emit(builder: ir.IRBuilder, address: ir.Value, values: list[ir.Value]) -> ir.Value:
        byte, number = ir.IntType(8).as_pointer(), ir.IntType(32)
        kind = ir.FunctionType(ir.VoidType(), [byte, number, number, number])
        function = builder.module.declare_intrinsic("llvm.prefetch", [byte], kind)
        to_write, keep_everywhere, data = (ir.Constant(number, value) for value in (0, 3, 1))
        return builder.call(
            function, [builder.bitcast(address, byte), to_write, keep_everywhere, data]
        )

    return types.void(array, index), _at_element(emit)


@intrinsic
def get(context: BaseContext, array: types.Array, index: types.Type) -> Typed:
    """Return the element of ``array`` at ``index``."""
    code = _at_element(lambda builder, address, values: builder.load(address))
    return array.dtype(array, index), code


@intrinsic
def put(context: BaseContext, array: types.Array, index: types.Type, value: types.Type) -> Typed:
    """Set the element of ``array`` at ``index`` to ``value``."""
    code = _at_element(lambda builder, address, values: builder.store(values[2], address))
    return types.void(array, index, array.dtype), code


@intrinsic
def load(context: BaseContext, array: types.Array, index: types.Type) -> Typed:
    """Read ``array[index]`` atomically, with acquire ordering.

    If another thread wrote the element with :func:`publish`, its earlier writes become visible too.
    """
    code = _at_element(
        lambda builder, address, values: builder.load_atomic(address, "acquire", _WORD_BYTES)
    )
    return types.uint64(array, index), code


@intrinsic
def publish(
    context: BaseContext, array: types.Array, index: types.Type, value: types.Type
) -> Typed:
    """Write ``array[index]`` atomically, with release ordering; pairs with :func:`load`."""
    code = _at_element(
        lambda builder, address, values: builder.store_atomic(
            values[2], address, "release", _WORD_BYTES
        )
    )
    return types.void(array, index, types.uint64), code


@intrinsic
def claim(context: BaseContext, array: types.Array, index: types.Type, value: types.Type) -> Typed:
    """Compare and swap: set ``array[index]`` to ``value`` if it is 0, and return its old value."""

    def emit(builder: ir.IRBuilder, address: ir.Value, values: list[ir.Value]) -> ir.Value:
        nothing = ir.Constant(ir.IntType(64), 0)
        exchanged = builder.cmpxchg(address, nothing, values[2], "acq_rel", "acquire")
        return builder.extract_value(exchanged, 0)

    return types.uint64(array, index, types.uint64), _at_element(emit)
