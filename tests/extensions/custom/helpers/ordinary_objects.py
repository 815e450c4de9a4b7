"""Objects as libraries write them, without ``__eq__``; each kind of box holds some numbers."""

from threading import Lock

from tests.extensions.custom.helpers.random_containers import Container


class Box:
    def __init__(self):
        self.held = []

    def add(self, number):
        self.held.append(number)
        return self

    def numbers(self):
        return list(self.held)


class Base:
    __slots__ = ("__held",)

    def __init__(self):
        self.__held = ()

    def add(self, number):
        self.__held += (number,)
        return self

    def numbers(self):
        return list(self.__held)


class Slotted(Base):
    """Has a private slot with the same name as that of its base class, and one that is unset."""

    __slots__ = ("__held", "last")

    def __init__(self):
        super().__init__()
        self.__held = 0

    def add(self, number):
        self.__held, self.last = self.__held + 1, number
        return super().add(number)

    def numbers(self):
        return super().numbers()[: self.__held]


class Ring:
    """A doubly linked list whose ends meet in its head."""

    def __init__(self, number=None):
        self.number, self.before, self.after = number, self, self

    def add(self, number):
        new = Ring(number)
        new.before, new.after = self.before, self
        new.before.after, self.before = new, new
        return self

    def numbers(self):
        found, one = [], self.after
        while one is not self:
            found.append(one.number)
            one = one.after
        return found


class Token:
    def __init__(self, box):
        self.box = box


class Tokens:
    """Counts with tokens that have equal fields, in a set and as keys."""

    def __init__(self):
        self.blank, self.worth = set(), {}

    def add(self, number):
        self.blank.add(Token(None))
        self.worth[Token(self)] = number
        return self

    def numbers(self):
        own = [number for token, number in self.worth.items() if token.box is self]
        return own[: len(self.blank)]


class Wired(Box):
    """Is changed only through bound methods that it stores."""

    def __init__(self):
        super().__init__()
        self.handlers = {"add": self.__added}
        self.inner = Box()
        self.forward = self.inner.add

    def __added(self, number):
        self.forward(number)

    def add(self, number):
        self.handlers["add"](number)
        return self

    def numbers(self):
        return self.inner.numbers()


class Calling(Box):
    """Tells its process of each number, once that has set ``notify``."""

    notify = None

    def add(self, number):
        self.notify(number)
        return super().add(number)


class Locked(Box):
    """Has a lock, which its process has to leave out."""

    def __init__(self):
        super().__init__()
        self.lock = Lock()

    def __deepcopy__(self, memo):
        copy = Locked()
        copy.held = list(self.held)
        return copy

    def add(self, number):
        with self.lock:
            return super().add(number)


class Table:
    """Has a dictionary in a cycle, whose order a state may drop."""

    def __init__(self):
        self.table = {}

    def add(self, number):
        self.table[number] = Token(self)
        return self

    def numbers(self):
        return list(self.table)


BOXES = {
    kind.__name__: Container(kind, kind.add, kind.numbers, kind in (Tokens, Table))
    for kind in (Box, Slotted, Ring, Tokens, Wired, Calling, Locked, Table)
}


class Mark:
    """An entry of a log that refers to that log."""

    def __init__(self, log):
        self.count, self.log = 0, log


class Note:
    """A message with a private field, a cycle and a bound method."""

    def __init__(self, **fields):
        self.__number, self.token = fields["number"], Token(self)
        self.read = self.__read

    def __read(self):
        return self.token.box.__number

    def __repr__(self):
        return f"Note({self.__number})"
